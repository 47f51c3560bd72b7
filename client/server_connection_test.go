package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

func TestReconnect(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		before := w.only()
		changed := w.c.CurrentChanged()
		first, ok := w.c.Current()
		if !ok {
			t.Fatal("there is no session")
		}
		w.s.shut(first.(*memConn).addr)
		w.engine.Kill(id, driver.Exit{Code: 1}) // the report has to wait for the next session
		w.after(500 * time.Millisecond)
		select {
		case <-changed:
		default:
			t.Error("no notification for the new session")
		}
		second, ok := w.c.Current()
		if !ok || second.(*memConn).addr == first.(*memConn).addr {
			t.Errorf("after half a second the session is %+v", second)
		}
		w.wantPhase(id, 1, api.PhasePending)
		if before.Handle.Key.Restarts != 0 {
			t.Errorf("it began as %+v", before)
		}
	})
}

func TestKnownServersAreSaved(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Second)
		w.down()
		w.s.set(func() { w.s.enrolled = nil })
		st, left, err := openStore(w.dir + "/client/state.db")
		if err != nil {
			t.Fatal(err)
		}
		left.Cluster.Servers = []string{"s9"}
		v, err := encode(left.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		if err := st.Save(&stateChanges{Cluster: v}); err != nil {
			t.Fatal(err)
		}
		if err := st.Close(); err != nil {
			t.Fatal(err)
		}
		w.addrs = nil // gossip does not know any servers
		w.up()
		w.after(time.Second)
		conn, ok := w.c.Current()
		if !ok || conn.(*memConn).addr != "s9" {
			t.Errorf("the session is %+v, want one with the server remembered", conn)
		}
	})
}
