package server

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

func TestNodeNames(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		leader := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		join := func(number int, name string) *node {
			n := c.node(number)
			n.row.Name = name
			n.connect(leader)
			n.register(leader)
			time.Sleep(time.Second)
			return n
		}
		means := func(text string, want *node) {
			t.Helper()
			if got, _, err := leader.Node(asOwner(), text, api.Query{}); err != nil || got.ID != want.row.ID {
				t.Fatalf("%q: got %+v, %v, want node %s", text, got, err, want.row.ID)
			}
		}
		remove := func() error {
			_, err := leader.RemoveNode(asOwner(), "db", api.NodeRemoval{}, api.WriteMeta{})
			return err
		}
		old := join(1, "db")
		means("11", old)
		means("11", join(3, "11"))

		_, _, err := leader.Node(asOwner(), join(4, old.row.ID[:8]).row.Name, api.Query{})
		wantCode(t, err, api.CodeAmbiguous)

		current := join(2, "db")
		_, _, err = leader.Node(asOwner(), "db", api.Query{})
		wantCode(t, err, api.CodeAmbiguous)
		wantCode(t, remove(), api.CodeAmbiguous)

		old.disconnect()
		time.Sleep(time.Second)
		means("db", current)

		leader.until("down", func(s *fsm.Snapshot) bool { return s.Node(old.row.ID).Status == api.NodeDown })
		means("db", current)
		means("111", old)
		if err := remove(); err != nil || leader.Snapshot().Node(old.row.ID) != nil {
			t.Fatalf("the old node was not removed: %v", err)
		}
		means("db", current)
	})
}
