package api

import (
	"cmp"
	"slices"
	"strings"
)

// isDatabase decides whether the task gets one of the protections of a database: against a downgrade, a changed
// password or a public port. Each has its own signs to guess from, but the task's file has the last word.
func (t *Task) isDatabase(guess bool) bool {
	if t.Database != nil {
		return *t.Database
	}
	return guess
}

// IsDatabase reports whether MarkDatabases took the named task for a database when this version was submitted.
func (j *Job) IsDatabase(task string) bool { return slices.Contains(j.Databases, task) }

func (t *Task) validateDatabase() error {
	if t.hasContinuousBackups() && !t.isDatabase(true) {
		return errorAt("database", "a task with continuous backups is a database: remove database = false")
	}
	return nil
}

// ImageFacts is what Cube reads from an image's configuration.
type ImageFacts struct {
	Volumes  []string `json:",omitempty"` // its VOLUMEs; see ImageVolumePaths
	Ports    []string `json:",omitempty"` // see ImagePortNames
	Database bool     `json:",omitempty"` // it sets a variable of an official database image
}

// FactsOfImage takes the fields Volumes, ExposedPorts and Env of an image's configuration.
func FactsOfImage(volumes, ports map[string]struct{}, env []string) *ImageFacts {
	ofDatabase := func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(serverVariables(), name) || slices.Contains(passwordVariables(), name)
	}
	return &ImageFacts{Volumes: ImageVolumePaths(volumes), Ports: ImagePortNames(sortedKeys(ports)),
		Database: slices.ContainsFunc(env, ofDatabase)}
}

// serverVariables lists variables that the official database images set, and that their clients don't need. The list is
// policy, so no log entry may depend on it; see Job.Databases.
func serverVariables() []string {
	return []string{
		"ARANGO_VERSION", "CASSANDRA_VERSION", "CLICKHOUSE_CONFIG", "COUCHDB_VERSION", "INFLUXDB_VERSION",
		"MARIADB_VERSION", "MONGO_MAJOR", "MYSQL_MAJOR", "NEO4J_HOME", "PGDATA", "RABBITMQ_DATA_DIR",
	}
}

// MarkDatabases sets Job.Databases in the jobs of one submission. byImage has the tasks with ImageFacts.Database.
//
// The guess also counts a task that sets a database variable. But an app that stores uploads often sets the variables
// of its database too, and people expect to be able to revert the app. So a variable is ignored in two cases:
//   - A task with the same image has a route or a release step.
//   - A known database with another image sets the same variable.
func MarkDatabases(jobs []*Job, byImage map[*Task]bool) {
	certain := func(t *Task) bool { return t.isDatabase(byImage[t] || t.hasContinuousBackups()) }
	apps := map[string]bool{}
	servers := map[string]string{} // their images, by variable
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if len(t.Routes) > 0 || t.Release != nil {
				apps[imageCode(t.Image)] = true
			}
			if certain(t) && t.KeepsData() {
				for _, name := range t.databaseVariables() {
					servers[name] = t.Image
				}
			}
		}
	}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			own := func(variable string) bool { return servers[variable] == "" || servers[variable] == t.Image }
			byVariable := slices.ContainsFunc(t.databaseVariables(), own) && !apps[imageCode(t.Image)]
			if t.isDatabase(certain(t) || byVariable) {
				j.Databases = append(j.Databases, t.Name)
			}
		}
	}
}

func (t *Task) hasContinuousBackups() bool {
	continuous := func(r VolumeRequest) bool { return r.Backup != nil && r.Backup.Continuous != "" }
	return slices.ContainsFunc(t.Volumes, continuous)
}

// databaseVariables returns those of the official database images that the task sets.
func (t *Task) databaseVariables() []string {
	return slices.DeleteFunc(slices.Concat(serverVariables(), passwordVariables()), func(name string) bool {
		return t.Env[name] == "" && t.Env[name+"_FILE"] == ""
	})
}

// DatabasePort is a port on which a database listens.
type DatabasePort struct {
	Number  int
	Product string // such as "PostgreSQL"; "" unless the port is well known
}

// wellKnownDatabasePorts leaves out those that web applications use too, such as ClickHouse's 8123.
func wellKnownDatabasePorts() []DatabasePort {
	return []DatabasePort{
		{1433, "SQL Server"}, {1521, "Oracle"}, {2379, "etcd"}, {3306, "MySQL"}, {5432, "PostgreSQL"},
		{5984, "CouchDB"}, {6379, "Redis"}, {6432, "PgBouncer"}, {7687, "Neo4j"}, {9042, "Cassandra"},
		{9200, "Elasticsearch"}, {11211, "Memcached"}, {26257, "CockroachDB"}, {27017, "MongoDB"},
	}
}

// OpenedBy reports whether p lets other machines reach the database, judging by either of its numbers.
func (d DatabasePort) OpenedBy(p Port) bool {
	if !p.OpenToOthers() || p.UDP() {
		return false
	}
	inside := Port{Static: p.To, Count: p.Count}
	return p.Holds(d.Number) || inside.Holds(d.Number)
}

// OutsidePorts returns the task's ports, and each exposed port that admits everybody as if it were a public one.
func (t *Task) OutsidePorts() []Port {
	ports := slices.Clone(t.Ports)
	for _, e := range t.Exposes {
		if e.AdmitsAll() {
			p, _ := t.Port(e.Port)
			ports = append(ports,
				Port{Static: e.Listen, To: cmp.Or(p.To, p.Static, p.At), Protocol: p.Protocol, Public: new(true)})
		}
	}
	return ports
}

// OpenDatabasePorts returns the ports on which other machines reach the task as a database. The guess goes by their
// numbers.
func (t *Task) OpenDatabasePorts() (open []DatabasePort) {
	for _, p := range t.OutsidePorts() {
		known := slices.DeleteFunc(wellKnownDatabasePorts(), func(d DatabasePort) bool { return !d.OpenedBy(p) })
		if !t.isDatabase(len(known) > 0) {
			continue
		}
		open = append(open, known...)
		if other := (DatabasePort{Number: cmp.Or(p.Static, p.To)}); len(known) == 0 && other.OpenedBy(p) {
			open = append(open, other)
		}
	}
	slices.SortFunc(open, func(a, b DatabasePort) int { return cmp.Compare(a.Number, b.Number) })
	return slices.Compact(open)
}
