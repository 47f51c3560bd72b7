package show

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// healthColumn is the position of the Health column, which is only shown for tasks with checks.
const healthColumn = 6

// Instances prints a table of a task's instances, followed by their status messages. A slot's other
// allocations are indented below its current instance.
func Instances(s *cli.Session, f cli.Format, allocs []*api.Allocation, withHealth bool, used Usage) {
	headings := []string{"Instance", "ID", "Node", "Version", "Desired", "Status", "CPU", "Memory", "Restarts", "Age",
		"Address"}
	withDevices := slices.ContainsFunc(allocs, func(a *api.Allocation) bool { return len(a.Devices) > 0 })
	if withHealth {
		headings = slices.Insert(headings, healthColumn, "Health")
	}
	if withDevices {
		headings = append(headings, "Devices")
	}
	t := cli.NewTable(headings...)
	t.ColorColumn(5, s.Style.State)
	if withHealth {
		t.ColorColumn(healthColumn, s.Style.State)
	}
	PrioritizeInstanceColumns(t)
	var notes []string
	var current *api.Allocation
	for _, a := range allocs {
		name := a.Name
		firstInSlot := current == nil || a.SlotKey() != current.SlotKey()
		if firstInSlot {
			current = a
		} else {
			name = ` \_ ` + name
		}
		row := []string{name, f.ID(a.ID), a.NodeName, strconv.FormatUint(a.JobVersion, 10), a.Desired.String(),
			StatusOf(a), used.CPU(a), used.Memory(a), strconv.Itoa(a.Restarts), f.Ago(a.CreatedAt), Addresses(a)}
		if withHealth {
			row = slices.Insert(row, healthColumn, HealthOf(a))
		}
		if withDevices {
			row = append(row, devices(f, a))
		}
		t.Add(row...)
		currentOrNewer := firstInSlot || a.JobVersion > current.JobVersion
		if note := a.Note(); note != "" && currentOrNewer {
			notes = append(notes, cli.Printable(a.Name+": "+note))
		}
	}
	s.PrintTable(f, t)
	if sum := used.Sum(allocs).Text(); sum != "" {
		s.Print(sum + "\n")
	}
	for _, note := range notes {
		s.Print(note + "\n")
	}
}

// PrioritizeInstanceColumns makes a table of instances fit narrow terminals by dropping columns.
func PrioritizeInstanceColumns(t *cli.Table) {
	t.NoTruncate = []string{"Instance", "Status", "Address"}
	t.Optional = []string{"Desired", "Version", "CPU", "Memory", "Age", "Devices", "Restarts", "ID", "Node", "Health"}
}

// CurrentInstances returns the current and the previous instance in each slot. It leaves out terminal instances whose
// slot has been removed from the job.
func CurrentInstances(status *api.JobStatus) (current []*api.Allocation) {
	seen := map[api.SlotKey]int{}
	for _, a := range status.Allocations {
		task := status.Job.Task(a.Task)
		slotRemoved := task == nil || a.Slot >= status.Job.Slots(task)
		outdated := slotRemoved || seen[a.SlotKey()] > 1
		if !a.Phase.Terminal() || !outdated {
			seen[a.SlotKey()]++
			current = append(current, a)
		}
	}
	return current
}

// maxBriefInstances leaves half of a small terminal for the rest of a job's status.
const maxBriefInstances = 12

// BriefInstances prints one table for all tasks of a job, followed by what is wrong with each instance. If there are
// too many, those that need attention come first.
func BriefInstances(s *cli.Session, f cli.Format, status *api.JobStatus, used Usage) {
	all := relevantInstances(status)
	if len(all) == 0 {
		return
	}
	if len(all) > maxBriefInstances {
		slices.SortStableFunc(all, func(a, b *api.Allocation) int { return cmp.Compare(calm(a), calm(b)) })
	}
	shown := all[:min(len(all), maxBriefInstances)]
	t := cli.NewTable("Instance", "ID", "Node", "Version", "Status", "CPU", "Memory", "Restarts", "Age")
	if slices.ContainsFunc(shown, func(a *api.Allocation) bool { return Addresses(a) != "" }) {
		t.Header = append(t.Header, "Address")
	}
	t.ColorColumn(4, s.Style.State)
	t.NoTruncate = []string{"Instance", "Status", "Address"}
	t.Optional = []string{"Version", "CPU", "ID", "Age", "Memory", "Restarts", "Node"}
	if len(status.Routes) > 0 { // The URL is the address that matters.
		t.Optional = slices.Insert(t.Optional, 0, "Address")
	}
	notes := ProblemList{}
	for _, a := range shown {
		t.Add(a.Name, f.ID(a.ID), a.NodeName, strconv.FormatUint(a.JobVersion, 10), StateOf(a), used.CPU(a),
			used.Memory(a), strconv.Itoa(a.Restarts), f.Ago(a.CreatedAt), Addresses(a))
		notes.Add(a.Name, a.Note())
	}
	s.Print("\n")
	s.PrintTable(f, t)
	if more := len(all) - len(shown); more > 0 {
		s.Print(s.Style.Paint(cli.Faint, "and "+cli.CountOf(more, "more instance")) + "\n")
	}
	notes.Print(s)
	for _, note := range used.Notes() {
		s.Print(note + "\n")
	}
}

// relevantInstances returns each slot's current instance, and others that still run or are of a newer version.
func relevantInstances(status *api.JobStatus) (relevant []*api.Allocation) {
	var first *api.Allocation // of the slot
	for _, a := range CurrentInstances(status) {
		if first == nil || a.SlotKey() != first.SlotKey() {
			first = a
		}
		failedUpdate := a.JobVersion > first.JobVersion && a.JobVersion == status.Job.Version
		if a == first || !a.Phase.Terminal() || failedUpdate {
			relevant = append(relevant, a)
		}
	}
	return relevant
}

// calm is higher the less attention an instance needs.
func calm(a *api.Allocation) int {
	switch StateOf(a) {
	case "complete":
		return 2
	case "running":
		return 1
	}
	return 0
}

// TasksOf returns the sorted names of the tasks that appear in allocs.
func TasksOf(allocs []*api.Allocation) []string {
	seen := map[string]bool{}
	for _, a := range allocs {
		seen[a.Task] = true
	}
	return cli.SortedKeys(seen)
}

// InstancesOf returns the allocations of one task.
func InstancesOf(allocs []*api.Allocation, task string) []*api.Allocation {
	var out []*api.Allocation
	for _, a := range allocs {
		if a.Task == task {
			out = append(out, a)
		}
	}
	return out
}

// Addresses formats an instance's addresses, with port labels if there is more than one. It returns "" for terminal
// instances.
func Addresses(a *api.Allocation) string {
	if a.Phase.Terminal() {
		return ""
	}
	if len(a.Ports) == 1 {
		return HostPort(a, a.Ports[0])
	}
	var all []string
	for _, p := range a.Ports {
		all = append(all, p.Label+"="+HostPort(a, p))
	}
	return strings.Join(all, ",")
}

// HostPort returns the address and the host's port at which an instance's port is reached.
func HostPort(a *api.Allocation, p api.PortBinding) string {
	return net.JoinHostPort(a.AddressOf(p), strconv.Itoa(p.Host))
}

// devices formats an instance's devices, such as "gpu=GPU-1f0e0c9a...(0.25)". It returns "" for terminal instances.
func devices(f cli.Format, a *api.Allocation) string {
	if a.Phase.Terminal() {
		return ""
	}
	var all []string
	for _, d := range a.Devices {
		id := d.ID
		if !f.Verbose && len(id) > shortDeviceID {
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
