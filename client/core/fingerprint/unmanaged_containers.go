package fingerprint

import (
	"context"
	"slices"
	"strings"

	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
)

// maxNamedOrphans caps the number of orphans listed by name, to keep the node's description small. The rest are listed
// once the listed orphans have been removed.
const maxNamedOrphans = 20

// fingerprintOrphans looks for containers that the agent started before it lost its data directory. It never stops
// these containers, because they may have the only copy of their data. The result is published by the next call to
// Update.
//
// New orphans cannot appear once the node has joined a cluster. If a search comes up empty, later searches are skipped.
func (n *Node) fingerprintOrphans(ctx context.Context) {
	n.mu.Lock()
	drivers, _ := n.cfg.Drivers.All()
	before := n.orphans
	n.mu.Unlock()
	foundNone := before.searched && before.problem == ""
	if foundNone || len(drivers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	var all []driver.Orphan
	for _, d := range drivers {
		if lister, ok := d.(driver.OrphanLister); ok {
			found, err := lister.Orphans(ctx)
			if err != nil {
				n.cfg.Log.Debug("failed to look for orphaned containers", "error", err)
				return
			}
			all = append(all, found...)
		}
	}
	all = slices.DeleteFunc(all, func(o driver.Orphan) bool { // RemovePreviousInstances handles these
		return n.cfg.Drivers.WasNode(o.NodeID)
	})
	problem := describeOrphans(all)
	n.mu.Lock()
	n.orphans = foundOrphans{searched: true, problem: problem}
	n.mu.Unlock()
	if problem != "" && problem != before.problem {
		n.cfg.Log.Warn(wording.Reason(problem))
	}
}

// foundOrphans is the result of the latest successful search for orphans.
type foundOrphans struct {
	searched bool
	problem  reason.Reason
}

func describeOrphans(all []driver.Orphan) reason.Reason {
	if len(all) == 0 {
		return ""
	}
	var names, jobs []string
	for _, o := range all[:min(len(all), maxNamedOrphans)] {
		names, jobs = append(names, o.Name), append(jobs, o.Job)
	}
	slices.Sort(jobs)
	return reason.Orphans.New(len(all), strings.Join(slices.Compact(jobs), " "), len(names), names)
}
