package fsm

import (
	"slices"

	"cube/api"
)

// CheckMove returns an error if the move cannot be started.
func (s *Snapshot) CheckMove(c *MoveVolume) error { return s.checkMove(c) }

func (t *tables) checkMove(c *MoveVolume) error {
	for _, id := range []string{c.From, c.To} {
		switch n, ok := t.nodes.get(id); {
		case !ok:
			return noNode(id)
		case slices.Contains(n.node.MovingVolumes, c.Volume):
			return volumeMoving(n.node, c.Volume)
		case n.node.Status == api.NodeDown && id == c.From:
			return api.Errorf(api.CodeConflict, "node %[1]s is down, so its data cannot be copied. If the node is "+
				"permanently lost, run 'cube volume release -node %[1]s %[2]s'", n.node.Name, c.Volume)
		case n.node.Status != api.NodeReady:
			return api.Errorf(api.CodeConflict, "node %s is %s", n.node.Name, n.node.Status)
		}
	}
	from, _ := t.nodes.get(c.From)
	to, _ := t.nodes.get(c.To)
	switch v, other := from.node.Volume(c.Volume), to.node.Volume(c.Volume); {
	case v == nil:
		return api.Errorf(api.CodeNotFound, "node %s has no volume %.80q", from.node.Name, c.Volume)
	case c.From == c.To:
		return api.Errorf(api.CodeConflict, "volume %s is already on node %s", c.Volume, to.node.Name)
	case v.System:
		return api.Errorf(api.CodeConflict, "volume %s is a system path and cannot be moved", c.Volume)
	case other != nil && other.Namespaces.String() != v.Namespaces.String():
		return api.Errorf(api.CodeConflict, "node %s already has a volume named %s for another namespace",
			to.node.Name, c.Volume)
	case v.Shared:
		return api.Errorf(api.CodeConflict, "volume %s is shared: add it to the agent configuration on node %s instead",
			c.Volume, to.node.Name)
	case !to.node.Ready():
		return api.Errorf(api.CodeConflict,
			"node %[1]s is not eligible for scheduling: run 'cube node eligibility -enable %[1]s' first", to.node.Name)
	case len(t.volumes.on(c.To, c.Volume)) > 0 || t.volumeUsers(to.handle)[c.Volume] != api.VolumeUsers{}:
		return api.Errorf(api.CodeConflict, "node %[1]s already has a volume named %[2]s that is used by other "+
			"instances. See 'cube volume status %[2]s'", to.node.Name, c.Volume)
	}
	return nil
}

func volumeMoving(n *api.Node, volume string) error {
	return api.Errorf(api.CodeConflict, "volume %[1]s on node %[2]s is being moved. See 'cube volume status %[1]s'",
		volume, n.Name)
}
