package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/internal/model"
)

// listIDs prints the IDs of all servers and nodes. It fails on a server without a leader, and on a removed one.
const listIDs = "cube operator raft list-peers -t '{{range .}}{{println .ID}}{{end}}'; cube node status -t '{{range .}}{{println .ID}}{{end}}'"

// findRemoved returns the members that no server knows. It asks all of them, because any may be a removed one.
func (in *Installer) findRemoved(ctx context.Context) []*Machine {
	servers := where(in.Machines, func(m *Machine) bool { return m.ServerID != "" && m.running.Version != "" })
	answers := make([]string, len(servers))
	_ = onEach(servers, func(m *Machine) error { // A broken connection shows in the next step.
		if ids, err := m.session.call(ctx, listIDs, nil); err == nil {
			answers[slices.Index(servers, m)] = ids
		}
		return nil
	})
	known := strings.Fields(strings.Join(answers, " "))
	return where(in.Machines, func(m *Machine) bool {
		isKnown := slices.Contains(known, m.NodeID) || slices.Contains(known, m.ServerID)
		return m.isMember() && len(known) > 0 && !isKnown
	})
}

// Removed returns the labels of the machines that were removed from the cluster. Their only step is Reset, and the
// others have none yet.
func (in *Installer) Removed() (labels []string) {
	for _, m := range thatWill(in.Machines, Reset) {
		labels = append(labels, m.label())
	}
	return labels
}

// Reset takes the old identity from each removed machine, and makes the plan in which they join as new ones.
func (in *Installer) Reset(ctx context.Context) error {
	err := onEach(thatWill(in.Machines, Reset), func(m *Machine) error {
		m.say("dropping its old identity and instances")
		_, err := m.session.call(ctx, "new_cube uninstall -force -yes", nil)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w. To go on from here, run the same command again", err)
	}
	for _, m := range in.Machines {
		m.InstallFacts = model.InstallFacts{}
	}
	return in.makePlan(ctx)
}
