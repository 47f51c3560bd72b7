package dispatcher

import (
	"cmp"
	"slices"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// FindNode looks up a node by ID, name or ID prefix. A reinstalled machine joins as a new node under its old name, in
// which case the name resolves to the new node.
func (s *Service) FindNode(snapshot *fsm.Snapshot, text string) (*api.Node, error) {
	return matchNode(snapshot, text, s.CurrentNodes)
}

// FindNodeToRemove is like FindNode, except that if several nodes share a name, it picks the node that was replaced.
// If force is set, it does not guess, because the user may be trying to revoke the live node.
func (s *Service) FindNodeToRemove(snapshot *fsm.Snapshot, text string, force bool) (*api.Node, error) {
	return matchNode(snapshot, text, func(named []*api.Node) []*api.Node {
		current := s.CurrentNodes(named)
		if force {
			return named
		}
		if len(current) == len(named) || current[0].Status == api.NodeDown {
			return named
		}
		return slices.DeleteFunc(named, func(n *api.Node) bool { return slices.Contains(current, n) })
	})
}

// matchNode looks up a node by name or ID prefix. If several nodes share the name, the callback narrows down the
// candidates. A string such as "db" or "a1" could be either a name or an ID prefix; names take precedence.
func matchNode(snapshot *fsm.Snapshot, text string, choose func([]*api.Node) []*api.Node) (*api.Node, error) {
	if n := snapshot.Node(text); n != nil {
		return n, nil
	}
	var found []*api.Node
	for n := range snapshot.Nodes() {
		if n.Name == text {
			found = append(found, n)
		}
	}
	const shortID = 8
	mayBeID := len(text) >= shortID
	hasOtherName := func(n *api.Node) bool { return n.Name != text }
	switch {
	case len(found) > 0 && mayBeID && slices.ContainsFunc(snapshot.FindNodes(text), hasOtherName):
		// Nodes choose their own names, so a malicious node could name itself after another node's ID to receive that
		// node's volume.
		return nil, api.Errorf(api.CodeAmbiguous, "%q matches both a node name and a node ID: use a full ID", text)
	case len(found) > 1:
		found = choose(found)
	case len(found) == 0 && text != "":
		found = snapshot.FindNodes(text)
	}
	if len(found) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "no node matches %.40q (name or ID prefix)", text)
	}
	return view.Resolve("node", text, found, func(n *api.Node) string { return n.ID })
}

// CurrentNodes filters a list of nodes that share a name, keeping the live ones. If all of the nodes are down, it
// returns the newest.
func (s *Service) CurrentNodes(named []*api.Node) []*api.Node {
	byCreation := func(a, b *api.Node) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) }
	alive := slices.DeleteFunc(slices.Clone(named), func(n *api.Node) bool { return n.Status == api.NodeDown })
	if len(alive) == 0 {
		return []*api.Node{slices.MaxFunc(named, byCreation)}
	}
	l := s.replica.Leadership()
	if l == nil {
		return alive
	}
	// Check the connection status too, since a new node can join before the node it replaces is marked as down.
	disconnected := func(n *api.Node) bool { return !s.Directory(l).Contact(n.ID, time.Now()).Connected }
	if disconnected(slices.MaxFunc(alive, byCreation)) {
		return alive
	}
	if connected := slices.DeleteFunc(slices.Clone(alive), disconnected); len(connected) > 0 {
		return connected
	}
	return alive
}
