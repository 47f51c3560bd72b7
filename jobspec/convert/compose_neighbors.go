package convert

import (
	"maps"
	"path"
	"slices"
	"strings"

	"cube/api"
)

// A job's meta says which names its project would have in Docker. In Docker, projects share volumes and networks
// that have the same name. Jobs don't, so CheckNeighbor has to notice when two projects rely on that.
const (
	metaProject  = "compose_project"
	metaVolumes  = "compose_volumes"
	metaNetworks = "compose_networks" // without the external ones, which are Docker's and so can be shared
)

func (c *compose) writeMeta() {
	meta := c.job.ensure("meta", 0)
	meta.attr(metaProject, quote(c.project.Name), 0)
	var networks []string
	for _, name := range sortedKeys(c.project.Networks) {
		if n := c.project.Networks[name]; !n.External {
			networks = append(networks, n.Name)
		}
	}
	lists := map[string][]string{metaVolumes: slices.Sorted(maps.Values(c.out.Volumes)), metaNetworks: networks}
	for _, key := range sortedKeys(lists) {
		if len(lists[key]) > 0 {
			meta.attr(key, quote(strings.Join(lists[key], " ")), 0)
		}
	}
}

// CheckCurrent refuses to replace a job that only has the same name as the project's.
func (j *ComposeJob) CheckCurrent(current *api.Job) error {
	from := current.Meta[metaProject]
	switch {
	case from == "" && current.Stopped:
		return nil
	case from == j.project.Name && (current.Stopped || j.resembles(current)):
		return nil
	case from == j.project.Name: // One directory may have several files that are not meant to replace each other.
		return api.Errorf(api.CodeConflict, "job %q has no service in common with this project. To keep it, set another name at the top of the Compose file. To replace it, first run 'cube task stop %[1]s'", current.Name)
	case from == "":
		return api.Errorf(api.CodeConflict, "job %q doesn't come from this Compose project. To keep it, set another name at the top of the Compose file. To replace it, first run 'cube task stop %[1]s'", current.Name)
	default:
		return api.Errorf(api.CodeConflict, "job %q belongs to the Compose project %[2]s, but this is %[3]s. To update it, set 'name: %[2]s' at the top of the Compose file. To run both, set another name there", current.Name, short(from), j.project.Name)
	}
}

// ProjectOf returns the name of the project that a job comes from, or "".
func ProjectOf(j *api.Job) string { return j.Meta[metaProject] }

// resembles reports whether one of the job's tasks has the name or the image of a service, in any profile.
func (j *ComposeJob) resembles(job *api.Job) bool {
	services := j.project.AllServices()
	return slices.ContainsFunc(sortedKeys(services), func(name string) bool {
		return slices.ContainsFunc(job.Tasks, func(t *api.Task) bool {
			image, _ := api.SplitPin(t.Image)
			return t.Name == TaskName(name) || image == services[name].Image
		})
	})
}

// SameServices reports whether a job has the project's services with their images, in any version. One of the two may
// have more.
func (j *ComposeJob) SameServices(job *api.Job) bool {
	repository := func(image string) string {
		dir, name := path.Split(image)
		if i := strings.IndexAny(name, ":@"); i >= 0 {
			name = name[:i] // Remove the tag and the digest.
		}
		return dir + name
	}
	services, same := j.project.AllServices(), 0
	for _, name := range sortedKeys(services) {
		t := job.Task(TaskName(name))
		if t == nil {
			continue
		}
		built := slices.ContainsFunc(job.Builds(), func(b api.Build) bool { return b.Task == TaskName(name) })
		if built || repository(services[name].Image) == repository(t.Image) {
			same++
		}
	}
	return same >= min(len(services), len(job.Tasks))
}

// MayShare reports whether the project names a volume or network that isn't evidently its own.
func (j *ComposeJob) MayShare() bool {
	names := slices.Collect(maps.Values(j.Volumes))
	for _, name := range sortedKeys(j.project.Networks) {
		names = append(names, j.project.Networks[name].Name)
	}
	return slices.ContainsFunc(names, func(name string) bool { return !strings.HasPrefix(name, j.project.Name+"_") })
}

// CheckNeighbor refuses a project that would share a volume or a network with another job under Compose.
func (j *ComposeJob) CheckNeighbor(other *api.Job) error {
	p := j.project
	for _, name := range sortedKeys(p.Volumes) {
		if v := p.Volumes[name]; slices.Contains(strings.Fields(other.Meta[metaVolumes]), v.Name) {
			return api.Errorf(api.CodeConflict, "%s: job %q also has the volume %s, but projects can't share one. Make them one project with include, mount an absolute path in both, or choose another name", p.locate("volumes."+name), other.Name, short(v.Name))
		}
	}
	for _, name := range sortedKeys(p.Networks) {
		n := p.Networks[name]
		joins := slices.ContainsFunc(other.Tasks, func(t *api.Task) bool {
			return slices.ContainsFunc(t.Networks, func(o api.JobNetwork) bool { return o.External == n.Name })
		})
		externalOnlyThere := joins && !bool(n.External)
		if externalOnlyThere || slices.Contains(strings.Fields(other.Meta[metaNetworks]), n.Name) {
			return api.Errorf(api.CodeConflict, "%s: job %q also has the network %s. To share it, run 'docker network create %[3]s' on the node, and set external: true in both projects", p.locate("networks."+name), other.Name, short(n.Name))
		}
	}
	return nil
}
