package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
)

// publicDatabase is a database port that a submission opens.
type publicDatabase struct {
	api.DatabasePort
	job     *api.Job
	task    *api.Task
	port    api.Port
	exposed bool // by an expose block
}

// newPublicDatabases leaves out what the jobs' current versions open already, so that consent is only needed once.
func newPublicDatabases(before *fsm.Snapshot, jobs ...*api.Job) (found []publicDatabase) {
	for _, j := range jobs {
		found = append(found, openedDatabases(cmp.Or(before.Job(j.Name), &api.Job{}), j)...)
	}
	return found
}

// openedDatabases returns those that j opens, and current doesn't.
func openedDatabases(current, j *api.Job) (found []publicDatabase) {
	for _, t := range j.Tasks {
		had := cmp.Or(current.Task(t.Name), &api.Task{}).OutsidePorts()
		has := t.OutsidePorts()
		for _, d := range t.OpenDatabasePorts() {
			isNew := func(p api.Port) bool {
				return d.OpenedBy(p) && !slices.ContainsFunc(had, func(old api.Port) bool {
					return d.OpenedBy(old) && (old.IsPublic() || old.Address == p.Address)
				})
			}
			if i := slices.IndexFunc(has, isNew); i >= 0 {
				found = append(found, publicDatabase{d, j, t, has[i], i >= len(t.Ports)})
			}
		}
	}
	return found
}

func (d publicDatabase) String() string {
	where := cmp.Or(d.port.Address, "its node")
	if d.exposed {
		where = "an edge node"
	}
	return fmt.Sprintf("task %q opens %s's port %d to everyone who can reach %s", d.task.Name,
		cmp.Or(d.Product, "a database"), d.Number, where)
}

// consentHint names all ports, so that the second attempt succeeds.
func consentHint(all []publicDatabase) string {
	var numbers []string
	for _, d := range all {
		numbers = append(numbers, strconv.Itoa(d.Number))
	}
	slices.Sort(numbers)
	safer := "Use the address 127.0.0.1 instead"
	if all[0].exposed {
		safer = "List who may connect in the expose block's 'from'"
	}
	hint := safer + ", or run with -accept-public " + strings.Join(slices.Compact(numbers), ",")
	if slices.ContainsFunc(all, func(d publicDatabase) bool { return d.task.Database == nil }) {
		hint += ". " + wording.NoDatabaseAdvice
	}
	return hint
}

// checkPublicDatabases refuses to open a database without consent; see api.Submission.AcceptPublic.
func checkPublicDatabases(before *fsm.Snapshot, jobs []*api.Job, accepted []string) error {
	all := newPublicDatabases(before, jobs...)
	var refused []string
	for _, d := range all {
		if !slices.Contains(accepted, strconv.Itoa(d.Number)) {
			refused = append(refused, d.String())
		}
	}
	if len(refused) == 0 {
		return nil
	}
	return api.Errorf(api.CodeConflict, "%s. %s", brief.List(refused, 5), consentHint(all))
}

func publicDatabaseWarnings(all []publicDatabase, hint string) (found []api.Problem) {
	for _, d := range all {
		found = append(found, wording.JobWarning(d.job.Name, d.String(), hint))
	}
	return found
}
