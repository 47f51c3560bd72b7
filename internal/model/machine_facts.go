package model

import (
	"net/netip"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
)

const (
	// maxFactText is the maximum length of each string in MachineFacts, in bytes.
	maxFactText = 300
)

// FactsRequest asks a node for its MachineFacts.
type FactsRequest struct {
	Images   []JobImage   `json:",omitempty"` // images to look up in their registries; at most api.MaxImageChecks
	Unpinned []JobImage   `json:",omitempty"` // images whose copies to report; at most api.MaxImageChecks
	Peers    []netip.Addr `json:",omitempty"` // private addresses to contact; at most MaxProbedPeers

	// OnlyBuildCache asks for MachineFacts.BuildCache instead of the other facts. It costs the engine much more.
	OnlyBuildCache bool `json:",omitempty"`
}

// BuildCacheTimeout is how long a node waits for its engine to measure the build cache. A user waits for the answer.
const BuildCacheTimeout = 10 * time.Second

// ServerFactsRequest asks a server for its MachineFacts.
type ServerFactsRequest struct {
	Stores bool `json:",omitempty"` // try the backup stores, whose requests may cost money
}

// JobImage pairs an image with a job that uses it. The job's namespace determines which registry logins apply.
type JobImage struct{ Image, Job string }

// MachineFacts holds the machine details that an agent reports for the doctor's checks. Facts are collected on
// demand and never stored. A zero value means that the fact is unknown.
type MachineFacts struct {
	HostFacts
	Engine *EngineFacts `json:",omitempty"` // nil on servers, and if the container engine doesn't respond

	LogShipping *LogShippingFacts `json:",omitempty"` // nil unless the node has a logs block
	ImageCopies []ImageCopy       `json:",omitempty"` // of FactsRequest.Unpinned
	SilentPeers []netip.Addr      `json:",omitempty"` // those of FactsRequest.Peers that did not respond
	SmallPaths  []PathMTU         `json:",omitempty"` // those of them that only small packets reach
	BuildCache  int64             `json:",omitempty"` // bytes that can be pruned on the disk of the data directory

	// Only servers set the following fields.
	Unreachable []string     `json:",omitempty"` // IDs of the servers that this server can't connect to
	Stores      []StoreFacts `json:",omitempty"`
}

// StoreFacts describes a backup store as one server sees it.
type StoreFacts struct {
	To    string
	Error string `json:",omitempty"` // why the server can't read it
	Disk  string `json:",omitempty"` // the same on servers that share a directory; "" for a bucket
}

// PathMTU describes a path between two nodes that loses large packets.
type PathMTU struct {
	Peer netip.Addr // the private address
	MTU  int        // the largest packet that is known to pass, in bytes, with all headers
}

// LogShippingFacts describes the status of log shipping on a node.
type LogShippingFacts struct {
	To         string
	Error      string        `json:",omitempty"` // why the latest attempt failed; empty if it succeeded
	FailingFor time.Duration `json:",omitempty"`

	// These counters are reset when the agent restarts.
	Gaps          int           `json:",omitempty"` // number of times output was deleted before being shipped
	RejectedLines int           `json:",omitempty"`
	SinceLoss     time.Duration `json:",omitempty"` // time since the latest gap or rejection
}

// HostQuery selects what to measure for HostFacts.
type HostQuery struct {
	DataDir string
	Sync    bool // measure HostFacts.SyncTime
}

// HostFacts describes an agent's process and operating system.
type HostFacts struct {
	Clock  time.Time     // the machine's clock when fact collection started
	Took   time.Duration // how long fact collection took
	Uptime time.Duration // how long the agent has been running
	BootID string        // identical for agents running on the same kernel

	MemoryMount string        // the mount point of the data directory, if that is in memory
	SyncTime    time.Duration // median time to write and sync a block in the data directory
	WriteError  string        // why the data directory is not writable

	Files       Utilization // the agent's open files
	Memory      Utilization // in bytes
	Connections Utilization // the kernel's connection tracking table
	Unit        SystemdUnit // zero unless the agent was started by systemd
}

// Utilization holds the usage and limit of a resource. Total is 0 if the limit is unknown.
type Utilization struct{ Used, Total uint64 }

// Free returns the unused amount.
func (u Utilization) Free() uint64 { return u.Total - min(u.Used, u.Total) }

// Above reports whether the limit is known and more than the given percentage is used.
func (u Utilization) Above(percent float64) bool {
	return u.Total > 0 && float64(u.Used) > float64(u.Total)*percent/100
}

// SystemdUnit holds the properties of a systemd service, as reported by 'systemctl show'.
type SystemdUnit struct{ Name, KillMode, Restart, UnitFileState string }

// EngineFacts describes a container engine.
type EngineFacts struct {
	DroppingChain    string // a firewall chain that drops forwarded packets, and that the engine leaves closed
	StopsContainers  bool   // containers stop when the engine restarts
	DefaultLogDriver string
	RuncVersion      string // "" if the engine uses another runtime
	NoMemoryLimit    bool
	NoCPUShares      bool
	PullFailures     []PullFailure `json:",omitempty"`
	MovedTags        []JobImage    `json:",omitempty"` // pinned images whose tag has another digest by now
}

// PullFailure explains why an image can no longer be pulled.
type PullFailure struct {
	JobImage
	Error     string
	Permanent bool // the registry doesn't have the image or denies access
}

// LimitForNode sanitizes a node's response, since servers don't trust nodes. It drops server-only fields and images
// that were not requested, and truncates oversized values.
func (f *MachineFacts) LimitForNode(r FactsRequest) {
	f.Unreachable, f.Stores = nil, nil
	f.SilentPeers = slices.DeleteFunc(slices.Clone(r.Peers),
		func(p netip.Addr) bool { return !slices.Contains(f.SilentPeers, p) })
	f.SmallPaths = slices.DeleteFunc(f.SmallPaths[:min(len(f.SmallPaths), len(r.Peers))],
		func(p PathMTU) bool { return !slices.Contains(r.Peers, p.Peer) })
	f.ImageCopies = slices.DeleteFunc(f.ImageCopies, func(c ImageCopy) bool {
		return !slices.ContainsFunc(r.Unpinned, func(use JobImage) bool { return use.Image == c.Image })
	})
	texts := []*string{&f.BootID, &f.WriteError, &f.Unit.Name, &f.Unit.KillMode, &f.Unit.Restart, &f.Unit.UnitFileState,
		&f.MemoryMount}
	if l := f.LogShipping; l != nil {
		texts = append(texts, &l.To, &l.Error)
	}
	if e := f.Engine; e != nil {
		var requested []PullFailure
		for _, image := range r.Images {
			at := slices.IndexFunc(e.PullFailures, func(p PullFailure) bool { return p.JobImage == image })
			if at >= 0 {
				requested = append(requested, e.PullFailures[at])
			}
		}
		e.PullFailures = requested
		e.MovedTags = slices.DeleteFunc(e.MovedTags, func(use JobImage) bool { return !slices.Contains(r.Images, use) })
		texts = append(texts, &e.DroppingChain, &e.DefaultLogDriver, &e.RuncVersion)
		for i := range requested {
			texts = append(texts, &requested[i].Error)
		}
	}
	for _, text := range texts {
		*text = brief.Text(*text, maxFactText)
	}
}

// AllocationUsage holds an allocation's check statuses and resource usage, including that of its sidecars and hooks.
// Usage.At is zero if usage cannot be measured.
type AllocationUsage struct {
	ID api.ID
	api.Usage
	Checks []api.CheckStatus
	Parts  []api.PartStatus // in the same order as Task.Parts
}
