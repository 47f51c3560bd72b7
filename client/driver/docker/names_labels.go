package docker

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"unicode"

	"github.com/docker/docker/api/types/filters"

	"cube/api"
	"cube/client/driver"
)

// Labels identify the instance that a container belongs to. They survive even if the agent's files are lost.
const (
	labelCluster  = "cube.cluster"
	labelNode     = "cube.node"
	labelAgent    = "cube.agent" // see Config.Agent
	labelBoot     = "cube.boot"  // see Config.BootID
	labelJob      = "cube.job"
	labelTask     = "cube.task"
	labelAlloc    = "cube.alloc"
	labelSlot     = "cube.slot"
	labelVersion  = "cube.version"
	labelRestarts = "cube.restarts"
	labelMember   = "cube.network" // a driver.Member in JSON; empty unless the container is on Cube's bridge
	labelBridge   = "cube.bridge"  // only on job networks; see driver.JobAddress
	labelRuntime  = "cube.runtime" // empty unless the task chose one, which may hide the container from the kernel
	labelName     = "cube.name"    // see driver.Config.ContainerName
	labelPart     = "cube.part"    // empty except for sidecars and hooks
	labelRun      = "cube.run"     // the main container's run number; only set on sidecars and hooks
)

// identityLabels are the labels that must match for a container to be adopted.
var identityLabels = [...]string{labelCluster, labelNode, labelJob, labelTask, labelAlloc, labelVersion, labelRestarts,
	labelPart, labelRun}

// maxName is the length of a DNS label. Docker's resolver can't answer reverse lookups with a longer name.
const maxName = 63

// name returns the name under which a container is created. It is unique, so a create call that is still under way
// after a timeout or a crash can't make a second container.
func (d *Driver) name(c *driver.Config) string { return d.nameOf(c.Job, c.Task, c.Key) }

// nameOf returns a name such as cube-shop-web-8df40b8200000000-0. It shortens the job and the task to fit maxName.
func (d *Driver) nameOf(job, task string, k driver.Key) string {
	run := fmt.Sprintf("%s-%d", d.text.Format(k.Allocation), k.Restarts)
	if k.Part != "" {
		run = fmt.Sprintf("%s-%d-%s-%d", d.text.Format(k.Allocation), k.Of, k.Part, k.Restarts)
	}
	job = strings.Map(func(r rune) rune {
		if r <= unicode.MaxASCII && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
			return r
		}
		return '-'
	}, job)
	room := max(2, maxName-len(api.ContainerPrefix+"--"+run))
	// The task gets half of the room, or more if the job doesn't need the other half.
	task = task[:min(len(task), max(room/2, room-len(job)))]
	job = job[:min(len(job), room-len(task))]
	return api.ContainerPrefix + job + "-" + task + "-" + run
}

// ownJob returns the job of a container or a network, or "" if it doesn't belong to the driver's owner.
func (d *Driver) ownJob(labels map[string]string) string {
	if labels[labelCluster] != d.owner.ClusterID || labels[labelNode] != d.owner.NodeID {
		return ""
	}
	return labels[labelJob]
}

func (d *Driver) labels(c *driver.Config, o *options) map[string]string {
	l := maps.Clone(o.labels)
	if l == nil {
		l = map[string]string{}
	}
	l[labelCluster] = d.owner.ClusterID
	l[labelNode] = d.owner.NodeID
	l[labelAgent] = d.agent
	l[labelBoot] = d.boot
	l[labelJob] = c.Job
	l[labelTask] = c.Task
	l[labelAlloc] = d.text.Format(c.Key.Allocation)
	l[labelSlot] = strconv.FormatUint(uint64(c.Slot), 10)
	l[labelVersion] = strconv.FormatUint(c.Version, 10)
	l[labelRestarts] = strconv.FormatUint(uint64(c.Key.Restarts), 10)
	l[labelPart], l[labelRun] = "", "" // otherwise, Docker would inherit them from the image
	l[labelMember] = ""
	l[labelName] = c.ContainerName
	l[labelRuntime] = o.runtime
	if c.Key.Part != "" {
		l[labelPart], l[labelRun] = c.Key.Part, strconv.FormatUint(uint64(c.Key.Of), 10)
	}
	return l
}

// handle parses a container's labels. ok is false if they are invalid.
func (d *Driver) handle(id string, labels map[string]string) (driver.Handle, bool) {
	allocation, ok := d.text.Parse(labels[labelAlloc])
	restarts, err := strconv.ParseUint(labels[labelRestarts], 10, 32)
	_, versionErr := strconv.ParseUint(labels[labelVersion], 10, 64)
	k := driver.Key{Allocation: allocation, Restarts: uint32(restarts), Part: labels[labelPart]}
	if k.Part != "" {
		of, err := strconv.ParseUint(labels[labelRun], 10, 32)
		k.Of = uint32(of)
		ok = ok && err == nil
	}
	return driver.Handle{Key: k, Data: id}, ok && err == nil && versionErr == nil
}

// ownFilters returns filters that select the owner's containers.
func (d *Driver) ownFilters(more ...filters.KeyValuePair) filters.Args {
	f := filters.NewArgs(more...)
	f.Add("label", labelCluster+"="+d.owner.ClusterID)
	f.Add("label", labelNode+"="+d.owner.NodeID)
	return f
}
