package pki

import (
	"crypto/tls"
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Rule says who may call an RPC of the agent.
type Rule struct {
	Method string
	Path   string
	Roles  []Role
}

var roles = map[wire.Callers][]Role{
	wire.Drivers:          {RoleDriver},
	wire.DriversAndAgents: {RoleDriver, RoleAgent},
	wire.Agents:           {RoleAgent},
	wire.NodeDrivers:      {RoleDriver},
	wire.Anyone:           {RoleDriver, RoleAgent, RoleAnyone},
}

// Rules is the access table. Package wire declares it with the RPCs.
func Rules() []Rule {
	var out []Rule
	for _, r := range wire.RPCs() {
		out = append(out, Rule{Method: r.Method, Path: r.Path, Roles: roles[r.Callers]})
	}
	return out
}

// Allowed reports whether role may call path. Nobody may call a path that is not in Rules.
func Allowed(path string, role Role) bool {
	for _, r := range Rules() {
		if r.Path == path {
			return slices.Contains(r.Roles, role)
		}
	}
	return false
}

// NeedsNode reports whether path is closed to this caller because its certificate is one of SignDriver.
// Such a certificate is known by its life: the name in it is the caller's choice, and a renewal
// keeps the life.
func NeedsNode(path string, s tls.ConnectionState) bool {
	return len(s.PeerCertificates) > 0 && life(s.PeerCertificates[0]) == DriverLife &&
		slices.ContainsFunc(wire.RPCs(), func(r wire.RPC) bool {
			return r.Path == path && r.Callers == wire.NodeDrivers
		})
}
