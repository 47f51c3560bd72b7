package command

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

// healthColumn is the position of the Health column, which is only shown for tasks with checks.
const healthColumn = 6

// printInstances prints a table of a task's instances, followed by their status messages. A slot's other
// allocations are indented below its current instance.
func printInstances(s *session, f format, allocs []*api.Allocation, withHealth bool, used usage) {
	headings := []string{"Instance", "ID", "Node", "Version", "Desired", "Status", "CPU", "Memory", "Restarts", "Age",
		"Address"}
	withDevices := slices.ContainsFunc(allocs, func(a *api.Allocation) bool { return len(a.Devices) > 0 })
	if withHealth {
		headings = slices.Insert(headings, healthColumn, "Health")
	}
	if withDevices {
		headings = append(headings, "Devices")
	}
	t := newTable(headings...)
	t.colorColumn(5, s.style.state)
	if withHealth {
		t.colorColumn(healthColumn, s.style.state)
	}
	prioritizeInstanceColumns(t)
	var notes []string
	var current *api.Allocation
	for _, a := range allocs {
		name, head := a.Name, current == nil || a.SlotKey() != current.SlotKey()
		if head {
			current = a
		} else {
			name = ` \_ ` + name
		}
		row := []string{name, f.id(a.ID), a.NodeName, strconv.FormatUint(a.JobVersion, 10), a.Desired.String(),
			statusOf(a), used.cpu(a), used.memory(a), strconv.Itoa(a.Restarts), f.ago(a.CreatedAt), addresses(a)}
		if withHealth {
			row = slices.Insert(row, healthColumn, healthOf(a))
		}
		if withDevices {
			row = append(row, devices(f, a))
		}
		t.add(row...)
		if note := a.Note(); note != "" && (head || a.JobVersion > current.JobVersion) {
			notes = append(notes, printable(a.Name+": "+note))
		}
	}
	s.printTable(f, t)
	if sum := used.sum(allocs).text(); sum != "" {
		s.print(sum + "\n")
	}
	for _, note := range notes {
		s.print(note + "\n")
	}
}

// prioritizeInstanceColumns makes a table of instances fit narrow terminals by dropping columns.
func prioritizeInstanceColumns(t *table) {
	t.noTruncate = []string{"Instance", "Status", "Address"}
	t.optional = []string{"Desired", "Version", "CPU", "Memory", "Age", "Devices", "Restarts", "ID", "Node", "Health"}
}

// currentInstances returns the instances to show by default and the number that were hidden. It includes the current
// and previous instance in each slot. Terminal instances are hidden if their slot has been removed from the job.
func currentInstances(status *api.JobStatus) (shown []*api.Allocation, hidden int) {
	seen := map[api.SlotKey]int{}
	for _, a := range status.Allocations {
		task := status.Job.Task(a.Task)
		current := task != nil && a.Slot < status.Job.Slots(task)
		if a.Phase.Terminal() && (!current || seen[a.SlotKey()] > 1) {
			hidden++
			continue
		}
		seen[a.SlotKey()]++
		shown = append(shown, a)
	}
	return shown, hidden
}

// tasksOf returns the sorted names of the tasks that appear in allocs.
func tasksOf(allocs []*api.Allocation) []string {
	seen := map[string]bool{}
	for _, a := range allocs {
		seen[a.Task] = true
	}
	return sortedKeys(seen)
}

func instancesOf(allocs []*api.Allocation, task string) []*api.Allocation {
	var out []*api.Allocation
	for _, a := range allocs {
		if a.Task == task {
			out = append(out, a)
		}
	}
	return out
}

// addresses formats an instance's addresses, with port labels if there is more than one. It returns "" for terminal
// instances.
func addresses(a *api.Allocation) string {
	if a.Phase.Terminal() {
		return ""
	}
	if len(a.Ports) == 1 {
		return hostPort(a, a.Ports[0])
	}
	var all []string
	for _, p := range a.Ports {
		all = append(all, p.Label+"="+hostPort(a, p))
	}
	return strings.Join(all, ",")
}

func hostPort(a *api.Allocation, p api.PortBinding) string {
	return net.JoinHostPort(a.AddressOf(p), strconv.Itoa(p.Host))
}

// devices formats an instance's devices, such as "gpu=GPU-1f0e0c9a...(0.25)". It returns "" for terminal instances.
func devices(f format, a *api.Allocation) string {
	if a.Phase.Terminal() {
		return ""
	}
	var all []string
	for _, d := range a.Devices {
		id := d.ID
		if !f.verbose && len(id) > shortDeviceID {
			id = strings.ToValidUTF8(id[:shortDeviceID], "") + "..."
		}
		if d.Share != api.WholeDevice {
			id += "(" + api.FormatShare(d.Share) + ")"
		}
		all = append(all, d.Type+"="+id)
	}
	return strings.Join(all, ",")
}

// shortDeviceID is the length of abbreviated device IDs. It is enough to tell GPU UUIDs apart.
const shortDeviceID = 12
