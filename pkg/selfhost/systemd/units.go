package systemd

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// The units of a node.
const (
	UnitAgent       = "etcd-selfhost-agent.service"
	UnitProxy       = "etcd-selfhost-proxy.service"
	UnitProxySocket = "etcd-selfhost-proxy.socket"
	UnitSeed        = "etcd-selfhost-seed.service"
	UnitMember      = "etcd-selfhost-member.service"
)

// DefaultUnitDir is where an administrator's units lie (systemd.unit(5)).
const DefaultUnitDir = "/etc/systemd/system"

// StopGrace is what an etcd has between SIGTERM and SIGKILL; that of the
// process runtime (agent/child.Grace).
const StopGrace = 10 * time.Second

// Watchdog is how long an agent may be silent before systemd starts it anew:
// far above what a slow disk holds it up for.
const Watchdog = 60 * time.Second

// signature begins every unit written here, by whatever release; a file without
// it is somebody else's.
const signature = "# Written by `bootstrap install`"

const marker = signature + ", and written anew by it: put changes into a drop-in (systemctl edit).\n"

// UnitOf is the unit of a slot.
func UnitOf(s wire.Slot) string {
	if s == wire.SlotSeed {
		return UnitSeed
	}
	return UnitMember
}

// Unit is one unit file.
type Unit struct {
	Name string
	// Content is the whole file.
	Content string

	// unfit is a line that no unit can have.
	unfit string
}

// Params are what units depend on.
type Params struct {
	Identity wire.Identity
	// Binary is the bootstrap binary, absolute.
	Binary string
	// AgentFlags are further flags of the agent.
	AgentFlags []string
	// AgentWrites are further directories in which the agent writes, if they are there.
	AgentWrites []string
}

// section is a part of a unit file: lines KEY=VALUE, a comment, or empty.
type section []string

// Units renders a node's units, in the order of their names. Pure: the same
// Params give the same bytes.
func Units(p Params) []Unit {
	id := p.Identity
	etcd := func(slot wire.Slot) Unit {
		return unit(UnitOf(slot), section{
			"Description=etcd-selfhost " + string(slot) + " (etcd)",
			"Documentation=man:bootstrap-etcd(1)",
			mounts(id.DataDir, id.StateDir),
			"After=network.target local-fs.target",
			"Before=kubelet.service",
			"# The agent's word that this slot is to run, and how; without it there is nothing to start.",
			"ConditionPathExists=" + path(Wanted(id, slot)),
			"StartLimitIntervalSec=0",
		}, slices.Concat(section{
			"Type=exec",
			"ExecStart=" + command(p.Binary, "etcd", "--state-dir", id.StateDir, "--slot", string(slot), "--recorded"),
			"Restart=always",
			"RestartSec=1",
			"KillMode=mixed",
			"TimeoutStopSec=" + seconds(StopGrace),
			"LimitNOFILE=65536",
			"TasksMax=infinity",
			"# As kubelet treats a static pod of priority system-node-critical.",
			"OOMScoreAdjust=-997",
			"IOSchedulingClass=best-effort",
			"IOSchedulingPriority=0",
		}, hardened(id.DataDir, id.StateDir)), "multi-user.target")
	}
	return []Unit{agentUnit(p), etcd(wire.SlotMember), proxyUnit(p), socketUnit(p), etcd(wire.SlotSeed)}
}

func agentUnit(p Params) Unit {
	id := p.Identity
	writes := []string{id.DataDir, id.StateDir, id.PKIDir}
	for _, d := range p.AgentWrites {
		writes = append(writes, "-"+d) // not there is no error
	}
	return unit(UnitAgent, section{
		"Description=etcd-selfhost agent",
		"Documentation=man:bootstrap-agent(1)",
		mounts(id.DataDir, id.StateDir, id.PKIDir),
		"# Started after them it is stopped before them.",
		"After=network.target local-fs.target " + UnitSeed + " " + UnitMember + " " + UnitProxy,
		"StartLimitIntervalSec=0",
	}, slices.Concat(section{
		"Type=notify",
		"NotifyAccess=main",
		"ExecStart=" + command(append([]string{p.Binary, "agent", "--state-dir", id.StateDir}, p.AgentFlags...)...),
		"Restart=always",
		"RestartSec=1",
		"WatchdogSec=" + seconds(Watchdog),
		"TimeoutStopSec=10",
		"# With the process runtime seed, member and proxy are its children, and outlive it:",
		"# neither its end nor the kernel's killing one of them touches the others.",
		"KillMode=process",
		"OOMPolicy=continue",
		"OOMScoreAdjust=-998",
		"LimitNOFILE=65536",
		"TasksMax=infinity",
	}, confined("full", "no", writes)), "multi-user.target")
}

func proxyUnit(p Params) Unit {
	id := p.Identity
	return unit(UnitProxy, section{
		"Description=etcd-selfhost proxy, from this node's apiserver to a healthy member",
		"Documentation=man:bootstrap-proxy(1)",
		mounts(id.StateDir),
		"Requires=" + UnitProxySocket,
		"After=network.target local-fs.target " + UnitProxySocket,
		"Before=kubelet.service",
		"ConditionPathExists=" + path(id.State(wire.FileIdentity)),
		"StartLimitIntervalSec=0",
	}, slices.Concat(section{
		"Type=exec",
		"ExecStart=" + command(p.Binary, "proxy", "--state-dir", id.StateDir),
		"Restart=always",
		"RestartSec=100ms",
		"TimeoutStopSec=5",
		"OOMScoreAdjust=-997",
		"LimitNOFILE=65536",
		"TasksMax=infinity",
	}, hardened(id.StateDir)), "multi-user.target")
}

// socketUnit listens for the proxy: while that is restarted, clients wait.
func socketUnit(p Params) Unit {
	id := p.Identity
	s := section{
		"ListenStream=" + net.JoinHostPort(id.Node.Proxy(), strconv.Itoa(id.Ports.Client)),
		"FreeBind=yes",
		"Backlog=4096",
		"# A proxy that cannot start must not take the socket down.",
		"TriggerLimitIntervalSec=0",
	}
	return file(UnitProxySocket, section{
		"Description=etcd-selfhost proxy's address",
		"Documentation=man:bootstrap-proxy(1)",
	}, "Socket", s, "sockets.target")
}

// hardened leaves a service the network, the given directories and what reading
// /proc takes (who holds a lock, a port); all else of the host is read-only.
func hardened(writes ...string) section { return confined("strict", "yes", writes) }

// confined is that with a choice of ProtectSystem and PrivateTmp. The agent writes an
// archive into the directory that a person names, and reads a snapshot wherever it was
// copied to: "full" keeps /usr, /boot and /etc from it, and the host's /tmp is its own.
func confined(system, privateTmp string, writes []string) section {
	return section{
		"",
		"ProtectSystem=" + system,
		"ReadWritePaths=" + paths(writes),
		"ProtectHome=read-only",
		"PrivateTmp=" + privateTmp,
		"ProtectClock=yes",
		"ProtectKernelLogs=yes",
		"ProtectKernelModules=yes",
		"ProtectKernelTunables=yes",
		"ProtectControlGroups=yes",
		"RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK",
		"RestrictNamespaces=yes",
		"RestrictRealtime=yes",
		"RestrictSUIDSGID=yes",
		"LockPersonality=yes",
		"MemoryDenyWriteExecute=yes",
		"NoNewPrivileges=yes",
		"SystemCallArchitectures=native",
		"CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_DAC_READ_SEARCH CAP_KILL CAP_SYS_PTRACE",
		"UMask=0077",
	}
}

func unit(name string, head, service section, wantedBy string) Unit {
	return file(name, head, "Service", service, wantedBy)
}

func file(name string, head section, kind string, body section, wantedBy string) Unit {
	u := Unit{Name: name, Content: marker}
	for _, line := range slices.Concat(section{"[Unit]"}, head, section{"", "[" + kind + "]"}, body,
		section{"", "[Install]", "WantedBy=" + wantedBy}) {
		if strings.Contains(line, "\n") || text.Lines(line) != line {
			line = text.Plain(line)
			u.unfit = line
		}
		u.Content += line + "\n"
	}
	return u
}

func seconds(d time.Duration) string { return strconv.Itoa(int(d / time.Second)) }

func mounts(dirs ...string) string { return "RequiresMountsFor=" + paths(dirs) }

func paths(dirs []string) string {
	out := make([]string, len(dirs))
	for i, d := range dirs {
		out[i] = word(d)
	}
	return strings.Join(out, " ")
}

// path is a path that stands alone in a setting: blanks are its own, only
// specifiers are not.
func path(s string) string { return strings.ReplaceAll(s, "%", "%%") }

// word quotes one word of a setting that takes several (systemd.syntax(7)).
func word(s string) string {
	s = path(s)
	if !strings.ContainsAny(s, " \t\"'\\") {
		return s
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// command quotes an ExecStart, in which $ begins a variable too (systemd.service(5)).
func command(argv ...string) string {
	out := make([]string, len(argv))
	for i, a := range argv {
		out[i] = word(a)
		if i > 0 {
			out[i] = strings.ReplaceAll(out[i], "$", "$$")
		}
	}
	return strings.Join(out, " ")
}
