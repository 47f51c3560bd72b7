package cubetest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// variety is the kind of apps in a history.
type variety struct {
	postgres bool // their backups can be continuous
	compose  bool // they are Compose projects
	together bool // they run together with a second task
	array    bool // they are batch jobs, whose instances run in turn
	nested   bool // they also write to innerPath
	onHost   bool // they begin with a host path there, and without a volume
	paired   bool // they begin with a second volume there, which has backups if the first one does
	unasked  bool // their backups have no block
	migrates bool // each edit runs a release step
}

func varietyFor(seed uint64) variety {
	return []variety{{}, {postgres: true}, {compose: true, nested: true}, {nested: true}, {array: true},
		{unasked: true, compose: seed/11%2 == 1}, {compose: true, postgres: true}, {nested: true, onHost: true},
		{nested: true, paired: true, migrates: true}, {compose: true, nested: true, paired: true},
		{postgres: true, migrates: true}}[seed%11]
}

func (v variety) apply(o *operator) {
	o.variety = v
	if v.array || (v.postgres && o.shared) { // They need volumes of their own.
		o.hosts, o.shared = nil, false
	}
}

const (
	innerPath       = "/data/uploads"
	imageWithVolume = "app:2" // It has a VOLUME at innerPath.
)

// taskFile is what the operator varies in an app's file.
type taskFile struct {
	job, task                  string
	label, source, destination string // of the volume block, which is left out if it has no destination
	backup, continuous         bool
	inner                      string // what is mounted at innerPath: "", "volume", "scratch", "host" or "image"
	count                      int
	edit                       string
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func (a *app) render(f taskFile) string {
	backup := when(f.backup, "backup {\n"+when(f.continuous, "every = \"1m\"\ncontinuous = \"postgres\"\n")+"}")
	if a.unasked && f.backup {
		backup = "backup = true"
	}
	blocks := []string{
		when(f.destination != "", fmt.Sprintf("volume %q {\nsource = %q\ndestination = %q\n%s\n}", f.label, f.source,
			f.destination, cmp.Or(backup, noBackup))),
		when(f.destination != "/data", `ephemeral_disk { destination = "/data" }`),
		when(f.inner == "volume", fmt.Sprintf("volume \"uploads\" {\ndestination = %q\n%s\n}", innerPath,
			cmp.Or(when(a.paired && f.destination != "", backup), noBackup))),
		when(a.migrates, a.releaseBlock(f)),
		when(f.inner == "scratch", fmt.Sprintf(`ephemeral_disk { destination = %q }`, innerPath)),
		when(f.inner == "host", fmt.Sprintf(`config { host_paths = ["/srv/%s:%s"] }`, a.name, innerPath)),
		when(a.array, "parallel = 1\nconfig { run_for = \"10s\" }"),
		when(!a.array, `update { min_healthy_time = "2s" }`),
	}
	rest := when(a.array, `type = "batch"`) + when(a.together,
		fmt.Sprintf("together = true\ntask \"worker\" {\ndriver = \"fake\"\ndepends_on %q { restart = true }\n}", f.task))
	return fmt.Sprintf(`job %q {
		task %q {
			driver = "fake"
			count  = %d
			env    = { APP = %q, PATHS = %q, EDIT = %q, API_TOKEN = secret(%[4]q) }
			%[7]s
		}
		%[8]s
	}`, f.job, f.task, f.count, a.name, a.paths, f.edit, strings.Join(blocks, "\n"), rest)
}

// releaseBlock returns a step that writes to the volume, if the task has only one of it.
func (a *app) releaseBlock(f taskFile) string {
	writes := f.destination == "/data" && f.count == 1 && a.paths != ""
	return fmt.Sprintf("release {\nargs = [\"migrate\"]\nenv = { STEP = %q, PATHS = %q }\n%s\n}", f.edit,
		when(writes, "/data"), when(writes, fmt.Sprintf("volumes = [%q]", f.label)))
}

func (a *app) renderCompose(f taskFile) string {
	image := "app:1"
	if f.inner == "image" {
		image = imageWithVolume
	}
	volumes := when(f.destination != "", f.source+":"+f.destination+",") +
		when(f.inner == "volume", "uploads:"+innerPath) + when(f.inner == "host", "/srv/"+a.name+":"+innerPath)
	scratch := when(f.destination != "/data", "/data,") + when(f.inner == "scratch", innerPath)
	policy := cmp.Or(when(f.backup, "{every: 1m"+when(f.continuous, ", continuous: postgres")+"}"), "false")
	innerPolicy := cmp.Or(when(f.backup && f.destination != "" && a.paired, "{every: 1m}"), "false")
	if a.unasked && f.backup {
		policy = "true"
	}
	backups := when(f.destination != "", f.destination+": "+policy+",") +
		when(f.inner == "volume", innerPath+": "+innerPolicy)
	return fmt.Sprintf(`name: %s
services:
  %s:
    image: %s
    scale: 1
    environment: {APP: %s, PATHS: %s, EDIT: %s}
    volumes: [%s]
    x-cube: {scratch: [%s], backups: {%s}}
  worker: {image: "app:1"}
volumes: {%s: {}, uploads: {}}
`, f.job, f.task, image, a.name, a.paths, f.edit, volumes, scratch, backups, f.source)
}

// read updates the operator's file to what the cluster has, for example after a revert.
func (a *app) read(j *api.Job) {
	t := j.Tasks[0]
	a.job, a.task = api.ShortName(j.Name), t.Name
	if t.Count > 0 {
		a.count = t.Count
	}
	a.destination = ""
	a.backup = false
	a.inner = when(len(t.WrittenHostPaths()) > 0, "host")
	if slices.ContainsFunc(t.EphemeralDisks, func(d api.EphemeralDisk) bool { return d.Destination == innerPath }) {
		a.inner = "scratch"
	}
	for _, v := range t.Mounts() {
		switch {
		case v.PerInstance:
			a.inner = "image"
		case v.Destination == innerPath:
			a.inner = "volume"
		default:
			a.label, a.volume, a.destination = v.Name, v.Source, v.Destination
			a.source = v.AsDeclared()
			a.backup = !v.NoBackup
			a.continuous = v.Backup != nil && v.Backup.Continuous != ""
		}
	}
}
