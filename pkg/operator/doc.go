// Package operator drives the agents from an EtcdCluster object, with the planner and the driver that
// `bootstrap pivot` uses. The object is stored in the etcd that the operator changes.
//
// So it depends on the API as little as it can. It reads objects and nodes anew each time, without a cache,
// decides from what the agents say, and starts a driver that needs only agents. While the API is away it
// begins nothing new. A change under way goes on to its end, since it may be the reason why the API is away.
// The agents' grants are the lock. The Lease only keeps two operators from waiting for each other: an
// operator that loses it stops no change, and where the API refuses it to all, they work without it.
package operator
