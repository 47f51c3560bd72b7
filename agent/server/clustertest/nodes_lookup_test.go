package clustertest

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestNodeNames(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		leader := cubetest.LeaderOf(c.StartServer(1, "s1"))
		join := func(number int, name string) *cubetest.FakeNode {
			n := c.FakeNode(number)
			n.Row.Name = name
			n.Connect(leader)
			n.Register(leader)
			time.Sleep(time.Second)
			return n
		}
		means := func(text string, want *cubetest.FakeNode) {
			t.Helper()
			if got, _, err := leader.Nodes.Node(cubetest.AsOwner(), text, api.Query{}); err != nil ||
				got.ID != want.Row.ID {
				t.Fatalf("%q: got %+v, %v, want node %s", text, got, err, want.Row.ID)
			}
		}
		remove := func() error {
			_, err := leader.Nodes.RemoveNode(cubetest.AsOwner(), "db", api.NodeRemoval{}, api.WriteMeta{})
			return err
		}
		old := join(1, "db")
		means("11", old)
		means("11", join(3, "11"))

		_, _, err := leader.Nodes.Node(cubetest.AsOwner(), join(4, old.Row.ID[:8]).Row.Name, api.Query{})
		cubetest.WantCode(t, err, api.CodeAmbiguous)

		current := join(2, "db")
		_, _, err = leader.Nodes.Node(cubetest.AsOwner(), "db", api.Query{})
		cubetest.WantCode(t, err, api.CodeAmbiguous)
		cubetest.WantCode(t, remove(), api.CodeAmbiguous)

		old.Disconnect()
		time.Sleep(time.Second)
		means("db", current)

		leader.Until("down", func(s *fsm.Snapshot) bool { return s.Node(old.Row.ID).Status == api.NodeDown })
		means("db", current)
		means("111", old)
		if err := remove(); err != nil || leader.Snapshot().Node(old.Row.ID) != nil {
			t.Fatalf("the old node was not removed: %v", err)
		}
		means("db", current)
	})
}
