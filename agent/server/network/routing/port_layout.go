package routing

import (
	"fmt"
	"maps"
	"slices"

	"cube/api"
	"cube/fsm"
)

// portLayout maps a service's ports to those of its instances. The two sets of ports differ during a deployment that
// renames, renumbers or removes a port. Routes switch to the new version immediately, and the old instances have to
// keep serving those routes.
type portLayout struct {
	ports  []api.ServicePort
	labels map[uint64][]string // per job version, the instance label for each port; "" if there is none
}

// newPortLayout lists the ports of the current version, followed by the port numbers that only older versions have.
func newPortLayout(snapshot *fsm.Snapshot, s *service) *portLayout {
	current := snapshot.ServicePorts(s.job.name, s.task)
	l := &portLayout{ports: slices.Clone(current), labels: map[uint64][]string{}}
	byVersion := map[uint64][]api.ServicePort{}
	for _, version := range slices.Backward(slices.Sorted(maps.Keys(s.versions))) {
		job, task := snapshot.JobVersion(s.job.name, version), s.task
		if renamed := snapshot.Job(s.job.name).RenamedIn(job, task); renamed != nil {
			task = renamed.Name
		}
		byVersion[version] = fsm.ServicePortsOf(job, task)
		for _, p := range byVersion[version] {
			if p.At != 0 && !slices.ContainsFunc(l.ports, sameNumber(p)) {
				p.Allow = currentAllow(p, current, len(byVersion[version]) == 1)
				l.ports = append(l.ports, p)
			}
		}
	}
	for version, has := range byVersion {
		for i, p := range l.ports {
			l.labels[version] = append(l.labels[version], servingLabel(p, has, i == 0 && len(current) == 1))
		}
	}
	// Labels must be unique within a service, and labels in task files cannot contain a slash.
	for i := len(current); i < len(l.ports); i++ {
		l.ports[i].Label = fmt.Sprintf("%s/%d", l.ports[i].Label, i)
	}
	return l
}

// currentAllow returns who may call a port of an older version. If the port still exists under another number, the old
// number must not be a way around its current list.
func currentAllow(old api.ServicePort, current []api.ServicePort, onlyPort bool) api.AllowList {
	label := servingLabel(old, current, onlyPort)
	if i := slices.IndexFunc(current, func(p api.ServicePort) bool { return p.Label == label }); i >= 0 {
		return current[i].Allow
	}
	return old.Allow
}

func sameNumber(p api.ServicePort) func(api.ServicePort) bool {
	return func(other api.ServicePort) bool { return p.At != 0 && other.At == p.At && other.UDP == p.UDP }
}

// servingLabel returns the label of the instance port that serves p. Ports are matched by label first, and then by
// number. But a port that callers couldn't reach, such as one on 127.0.0.1, doesn't win by its label. If both the
// service and the instance have only one port, those two ports always match.
func servingLabel(p api.ServicePort, has []api.ServicePort, onlyPort bool) string {
	byLabel := slices.IndexFunc(has, func(o api.ServicePort) bool { return o.Label == p.Label && o.UDP == p.UDP })
	byNumber := slices.IndexFunc(has, sameNumber(p))
	if byLabel >= 0 && (has[byLabel].At != 0 || byNumber < 0) {
		return p.Label
	}
	if byNumber >= 0 {
		return has[byNumber].Label
	}
	if onlyPort && len(has) == 1 && has[0].UDP == p.UDP {
		return has[0].Label
	}
	return ""
}

// hostPorts returns the value of model.Endpoint.Ports.
func (l *portLayout) hostPorts(e *endpoint) []uint16 {
	ports := make([]uint16, len(l.ports))
	for i, label := range l.labels[e.version] {
		if k := slices.IndexFunc(e.ports, func(b api.PortBinding) bool { return b.Label == label }); k >= 0 {
			ports[i] = uint16(e.ports[k].Host)
		}
	}
	return ports
}
