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

type databasePort struct {
	number int
	name   string
}

// databasePorts leaves out those that web applications use too, such as ClickHouse's 8123.
var databasePorts = [...]databasePort{
	{1433, "SQL Server"}, {1521, "Oracle"}, {2379, "etcd"}, {3306, "MySQL"}, {5432, "PostgreSQL"}, {5984, "CouchDB"},
	{6379, "Redis"}, {6432, "PgBouncer"}, {7687, "Neo4j"}, {9042, "Cassandra"}, {9200, "Elasticsearch"},
	{11211, "Memcached"}, {26257, "CockroachDB"}, {27017, "MongoDB"},
}

// openedBy reports whether p lets other machines reach the database, judging by either of its numbers.
func (d databasePort) openedBy(p api.Port) bool {
	if !p.OpenToOthers() || p.UDP() {
		return false
	}
	inside := api.Port{Static: p.To, Count: p.Count}
	return p.Holds(d.number) || inside.Holds(d.number)
}

// publicDatabase is a database port that a submission opens.
type publicDatabase struct {
	databasePort
	job  *api.Job
	task string
	port api.Port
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
		had := cmp.Or(current.Task(t.Name), &api.Task{}).Ports
		for _, d := range databasePorts {
			isNew := func(p api.Port) bool {
				return d.openedBy(p) && !slices.ContainsFunc(had, func(old api.Port) bool {
					return d.openedBy(old) && (old.IsPublic() || old.Address == p.Address)
				})
			}
			if i := slices.IndexFunc(t.Ports, isNew); i >= 0 {
				found = append(found, publicDatabase{d, j, t.Name, t.Ports[i]})
			}
		}
	}
	return found
}

func (d publicDatabase) String() string {
	return fmt.Sprintf("task %q opens %s's port %d to everyone who can reach %s", d.task, d.name, d.number,
		cmp.Or(d.port.Address, "its node"))
}

// consentHint names all ports, so that the second attempt succeeds.
func consentHint(all []publicDatabase) string {
	var numbers []string
	for _, d := range all {
		numbers = append(numbers, strconv.Itoa(d.number))
	}
	slices.Sort(numbers)
	return "Use the address 127.0.0.1 instead, or run with -accept-public " + strings.Join(slices.Compact(numbers), ",")
}

// checkPublicDatabases refuses to open a database without consent; see api.Submission.AcceptPublic.
func checkPublicDatabases(before *fsm.Snapshot, jobs []*api.Job, accepted []string) error {
	all := newPublicDatabases(before, jobs...)
	var refused []string
	for _, d := range all {
		if !slices.Contains(accepted, strconv.Itoa(d.number)) {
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
