package api

import (
	"slices"
	"strconv"
	"strings"
)

// AllowList names who may call a port, besides the port's own job. An entry is a job ("web") or a task ("shop/web"),
// with a prefix if it is in another namespace ("billing:reports"), a whole namespace ("billing:*"), or everyone ("*").
//
// A nil list allows the port's namespace, and an empty list doesn't. Encodings must keep the two apart.
type AllowList []string

// AllowOwnNamespace is the entry for all jobs in the port's namespace, whichever the file runs in.
const AllowOwnNamespace = "*/*"

// maxAllowEntries bounds a port's share of the routing updates.
const maxAllowEntries = 64

// Allows reports whether a caller may connect to a port that has this list. owner is the port's job.
func (l AllowList) Allows(owner string, caller SlotName) bool {
	ownerNamespace, callerNamespace := NamespaceOf(owner), NamespaceOf(caller.Job)
	if caller.Job == owner {
		return true
	}
	if l == nil {
		return callerNamespace == ownerNamespace
	}
	return slices.ContainsFunc(l, func(entry string) bool {
		if entry == AllowOwnNamespace {
			return callerNamespace == ownerNamespace
		}
		job, task := ResolveAllowEntry(owner, entry)
		if entry == "*" {
			return true
		}
		if job == QualifiedName(callerNamespace, "*") || job == RootNamespace(callerNamespace).Qualify("*") {
			return true
		}
		coversTask := task == "" || task == caller.Task
		return job == caller.Job && coversTask
	})
}

// ResolveAllowEntry returns the full name of the job in an entry of owner's list, and the task if there is one. The
// job's short name may be "*".
func ResolveAllowEntry(owner, entry string) (job, task string) {
	job, task, _ = strings.Cut(entry, "/")
	return ResolveName(NamespaceOf(owner), job), task
}

// AllowEntry returns the entry that lets the job caller reach a port of the job owner.
func AllowEntry(owner, caller string) string {
	namespace, name := SplitName(caller)
	if namespace == NamespaceOf(owner) {
		return name
	}
	return namespace + ":" + name
}

// RestrictsCallers reports whether a task may only run where its ports' lists are enforced. The empty list of a Compose
// project doesn't count, because it is a default and not the user's choice. j may be nil.
func (j *Job) RestrictsCallers(t *Task) bool {
	return slices.ContainsFunc(t.Ports, func(p Port) bool {
		implied := j != nil && j.IsCompose() && len(p.Allow) == 0
		return p.Allow != nil && !implied && !slices.Contains(p.Allow, "*")
	})
}

// AttributeUnprotected is set on nodes and drivers that can't close their instances' ports.
const AttributeUnprotected = "network.unprotected"

// EnforcesAllow reports whether the node can keep callers away from its instances' ports.
func (n *Node) EnforcesAllow() bool {
	return n.Attributes[AttributeUnprotected] == "" && n.Drivers[DefaultDriver].Attributes[AttributeUnprotected] == ""
}

func (l AllowList) canonical() AllowList {
	slices.Sort(l)
	return slices.Compact(l)
}

func (l AllowList) validate() error {
	if len(l) > maxAllowEntries {
		return errorAt("allow", `allow has %d entries, but the limit is %d: allow a whole namespace, as in "billing:*"`,
			len(l), maxAllowEntries)
	}
	for _, entry := range l {
		if !validAllowEntry(entry) {
			return errorAt("allow", `invalid entry %.80q in allow: use "job", "job/task", "namespace:job", "namespace:*" or "*"`, entry)
		}
	}
	return nil
}

func validAllowEntry(entry string) bool {
	if namespace, ok := strings.CutSuffix(entry, ":*"); ok {
		return CheckName(namespace) == nil
	}
	if entry == "*" || entry == AllowOwnNamespace {
		return true
	}
	job, task, hasTask := strings.Cut(entry, "/")
	if CheckQualifiedName(job) != nil {
		return false
	}
	return !hasTask || CheckName(task) == nil
}

// SlotName identifies the caller of a port. A run that another job has launched has the name of that job.
type SlotName struct {
	Job, Task string
	Slot      uint32
}

// ParseSlotName parses a name of the form SLOT.TASK.JOB[.NAMESPACE.ns].
func ParseSlotName(name string) (_ SlotName, ok bool) {
	labels := strings.Split(name, ".")
	slot, err := strconv.ParseUint(labels[0], 10, 32)
	switch {
	case err != nil:
		return SlotName{}, false
	case len(labels) == 3:
		return SlotName{labels[2], labels[1], uint32(slot)}, true
	case len(labels) == 5 && labels[4] == "ns":
		return SlotName{QualifiedName(labels[3], labels[2]), labels[1], uint32(slot)}, true
	}
	return SlotName{}, false
}

// String returns the name that users know, such as web[0].
func (n SlotName) String() string { return InstanceName(n.Job, n.Task, n.Slot) }
