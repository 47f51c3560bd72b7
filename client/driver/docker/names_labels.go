package docker

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/docker/docker/api/types/filters"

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
	labelPart     = "cube.part"    // empty except for sidecars and hooks
	labelRun      = "cube.run"     // the main container's run number; only set on sidecars and hooks
)

// identityLabels are the labels that must match for a container to be adopted.
var identityLabels = [...]string{labelCluster, labelNode, labelJob, labelTask, labelAlloc, labelVersion, labelRestarts,
	labelPart, labelRun}

func (d *Driver) name(k driver.Key) string {
	if k.Part != "" {
		return fmt.Sprintf("cube-%s-%d-%s-%d", d.text.Format(k.Allocation), k.Of, k.Part, k.Restarts)
	}
	return fmt.Sprintf("cube-%s-%d", d.text.Format(k.Allocation), k.Restarts)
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
	_, bad := strconv.ParseUint(labels[labelVersion], 10, 64)
	k := driver.Key{Allocation: allocation, Restarts: uint32(restarts), Part: labels[labelPart]}
	if k.Part != "" {
		of, err := strconv.ParseUint(labels[labelRun], 10, 32)
		k.Of, ok = uint32(of), ok && err == nil
	}
	return driver.Handle{Key: k, Data: id}, ok && err == nil && bad == nil
}

// ownFilters returns filters that select the owner's containers.
func (d *Driver) ownFilters(more ...filters.KeyValuePair) filters.Args {
	f := filters.NewArgs(more...)
	f.Add("label", labelCluster+"="+d.owner.ClusterID)
	f.Add("label", labelNode+"="+d.owner.NodeID)
	return f
}
