package notify

import (
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/model"
)

// maxAffected limits the size of a message.
const maxAffected = 50

// addAffectedJobs names the jobs that suffer from an event about a node or a volume.
func (w Webhook) addAffectedJobs(m *message, s *fsm.Snapshot, n *model.Notification) {
	var names []string
	switch {
	case n.Event == api.NotifyNodeDown:
		for _, node := range n.Entry.Nodes {
			names = append(names, jobsOfNode(s, node, n.Index)...)
		}
	case n.Volume != nil:
		names = []string{n.Volume.Data.Job}
	case n.Backup != nil:
		names = []string{n.Backup.Job}
	}
	slices.Sort(names)
	var jobs []*api.Job
	for _, name := range slices.Compact(names) {
		if j := s.Job(name); j != nil && w.covers(j.Namespace()) {
			jobs = append(jobs, j)
			m.Affected = append(m.Affected, name)
		}
	}
	m.Affected = m.Affected[:min(len(m.Affected), maxAffected)]
	m.Text += escapeMarkup(wording.AffectedJobs(jobs))
}

// jobsOfNode returns the jobs that had an instance on the node at the given index, or whose visitors came through it.
func jobsOfNode(s *fsm.Snapshot, node string, index uint64) (names []string) {
	for _, since := range []uint64{0, index - 1} { // those that are live, and those that have ended since
		for row := range s.NodeRows(node, since) {
			names = append(names, row.Job)
		}
	}
	if n := s.Node(node); n != nil && n.Edge != nil && n.Status == api.NodeDown {
		for j := range s.RoutedJobs() {
			names = append(names, j.Name)
		}
	}
	return names
}
