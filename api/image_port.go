package api

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxImagePorts leaves a task room for ports of its own.
const maxImagePorts = 32

// ImagePortNames cleans the ports that an image EXPOSEs. It returns names such as "5432/tcp", sorted.
func ImagePortNames(exposed []string) (names []string) {
	for _, text := range exposed {
		if p, ok := parseImagePort(text); ok {
			names = append(names, p.imageName())
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), maxImagePorts)]
}

func parseImagePort(text string) (_ Port, ok bool) {
	number, protocol, _ := strings.Cut(text, "/")
	protocol = omitDefault(protocol, portTCP)
	to, err := strconv.ParseUint(number, 10, 16)
	knownProtocol := protocol == "" || protocol == PortUDP
	return Port{To: int(to), Protocol: protocol}, err == nil && to > 0 && knownProtocol
}

func (p Port) imageName() string { return fmt.Sprint(p.To, "/", cmp.Or(p.Protocol, portTCP)) }

// ImageExposes reports whether one of the task's ports is among its ImagePorts.
func (t *Task) ImageExposes(p Port) bool { return slices.Contains(t.ImagePorts, p.imageName()) }

// AddImagePorts gives a task a port for each of its ImagePorts on which the job's other tasks can't reach it yet. Only
// they and the callers may use such a port. It isn't checked, because the program may not open it.
func (j *Job) AddImagePorts(t *Task, callers ...string) {
	if NetworkModeOf(t.Config) != "" {
		return
	}
	for _, name := range t.ImagePorts {
		p, _ := parseImagePort(name)
		if j.Reaches(t, p.To, p.UDP()) {
			continue
		}
		p.Label = fmt.Sprint(cmp.Or(p.Protocol, portTCP), "-", p.To)
		if _, taken := t.Port(p.Label); taken {
			p.Label += "-image"
		}
		p.Allow = append(AllowList{}, callers...).canonical()
		p.NoCheck = !p.UDP()
		t.Ports = append(slices.Clip(t.Ports), p)
	}
	slices.SortStableFunc(t.Ports, func(a, b Port) int { return cmp.Compare(a.Label, b.Label) })
}

// Reaches reports whether the name of one of the job's tasks leads to a port with the number. 0 stands for any.
func (j *Job) Reaches(t *Task, number int, udp bool) bool {
	return slices.ContainsFunc(t.Ports, func(p Port) bool {
		matches := p.ServicePort() == number && p.UDP() == udp
		return !j.IsLocalOnly(p) && (matches || number == 0)
	})
}
