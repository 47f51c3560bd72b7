package api

import (
	"slices"
	"strings"
)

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
// A task also counts as a database if it sets a database variable. But an app that stores uploads often sets the
// variables of its database too, and people expect to be able to revert the app. So a variable is ignored in two cases:
//   - A task with the same image has a route or a release step.
//   - A known database with another image sets the same variable.
func MarkDatabases(jobs []*Job, byImage map[*Task]bool) {
	certain := func(t *Task) bool { return byImage[t] || t.hasContinuousBackups() }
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
			if certain(t) {
				j.Databases = append(j.Databases, t.Name)
				continue
			}
			hasServerVariable := slices.ContainsFunc(t.databaseVariables(), own)
			if hasServerVariable && !apps[imageCode(t.Image)] {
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

// DataImage is the image that has last worked on a task's data.
type DataImage struct {
	Image   string
	Version uint64 // of the job, when the task first became healthy with the image
}

// Downgrade is a database that an earlier version would take off the image that has worked on its data.
type Downgrade struct {
	Earlier *Task
	Current *Task  // nil if the job no longer has it; it may have another name
	Image   string // see DataImage
}

// Downgrades returns the downgrades that a revert from j to an earlier version would cause.
func (j *Job) Downgrades(earlier *Job) (found []Downgrade) {
	for _, t := range earlier.Tasks {
		now := j.successorOf(earlier, t)
		name := t.Name
		if now != nil {
			name = now.Name
		}
		isDatabase := slices.Contains(j.Databases, name) || slices.Contains(earlier.Databases, t.Name)
		if !isDatabase || !t.KeepsData() {
			continue
		}
		if now != nil && SameImage(now.Image, t.Image) {
			continue
		}
		if had, ran := j.DataImages[name]; ran && !SameImage(had.Image, t.Image) {
			found = append(found, Downgrade{Earlier: t, Current: now, Image: had.Image})
		}
	}
	return found
}

// SameImage reports whether two references are known to stand for one image.
func SameImage(a, b string) bool { return imageCode(a) == imageCode(b) }

// successorOf returns the task of j that has the name of an earlier version's task, or else has taken over its data.
func (j *Job) successorOf(earlier *Job, t *Task) *Task {
	if same := j.Task(t.Name); same != nil {
		return same
	}
	written := func(source string) bool { return slices.Contains(t.WrittenSources(), source) }
	for _, o := range j.Tasks {
		if earlier.Task(o.Name) == nil && slices.ContainsFunc(o.WrittenSources(), written) {
			return o
		}
	}
	return nil
}

// DowngradeConsent is the Loss.Name for a LossDowngrade.
func DowngradeConsent(job string) string { return job + "/downgrade" }
