package client

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/state"
	"cube/client/driver"
)

// The times that package link keeps.
const (
	leaderlessTimeout = 3 * time.Second
	minSession        = 5 * time.Minute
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
		st, left, err := state.OpenStore(w.dir + "/client/state.db")
		if err != nil {
			t.Fatal(err)
		}
		left.Cluster.Servers = []string{"s9"}
		v, err := state.Encode(left.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		if err := st.Save(&state.Changes{Cluster: v}); err != nil {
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

func TestLeavesLeaderlessServer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		conn, _ := w.c.Current()
		addr := conn.(*memConn).addr
		w.s.change(func(uint64) { w.s.leading[addr] = false })
		w.after(leaderlessTimeout - time.Second)
		if now, _ := w.c.Current(); now != conn {
			t.Error("left the server without waiting for an election")
		}
		w.after(10 * time.Second)
		now, ok := w.c.Current()
		if !ok || now.(*memConn).addr == addr {
			t.Errorf("the session is %+v, want one with the other server", now)
		}
	})
}

// Nodes eventually leave an overloaded server, but only if there is another server. Roughly as many nodes leave as the
// server has in excess.
func TestLeavesServerWithTooManyNodes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		conn, _ := w.c.Current()
		addr := conn.(*memConn).addr
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.s.set(func() { w.s.excess = map[string]float64{addr: 1} })
		w.after(minSession - time.Minute)
		if now, _ := w.c.Current(); now != conn {
			t.Error("left the server too early")
		}
		w.after(minSession + 3*time.Minute)
		now, ok := w.c.Current()
		if !ok || now.(*memConn).addr == addr {
			t.Errorf("the session is %+v, want one with the other server", now)
		}
		if st := w.wantPhase(id, 0, api.PhaseRunning); st.Seq == 0 {
			t.Errorf("the instance is %+v", st)
		}
		w.after(30 * time.Minute)
		if again, _ := w.c.Current(); again != now {
			t.Error("left a server that is not overloaded")
		}
		w.down()

		w.addrs = []string{addr}
		w.s.shut("s1")
		w.s.shut("s2")
		w.s.open(addr)
		w.up()
		conn, _ = w.c.Current()
		w.after(30 * time.Minute)
		if now, _ := w.c.Current(); now != conn {
			t.Error("left the only server")
		}
	})
}

// A node switches servers immediately when asked to. If it can't find another server, it tries ever more rarely.
func TestMovesOnRequest(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		on := func() string {
			w.Helper()
			conn, ok := w.c.Current()
			if !ok {
				w.Fatal("there is no session")
			}
			return conn.(*memConn).addr
		}
		registrations := func() int {
			w.s.mu.Lock()
			defer w.s.mu.Unlock()
			return len(w.s.enrolled)
		}
		w.s.set(func() { w.s.busy = map[string]bool{"s1": true} })
		w.up()
		w.after(time.Second)
		if on() != "s2" {
			t.Error("the client ignored the redirect")
		}
		w.after(minSession + time.Minute)
		w.s.set(func() { w.s.busy = map[string]bool{"s2": true} })
		w.after(2 * time.Minute)
		if on() != "s1" {
			t.Error("the client ignored the redirect in the response")
		}
		w.after(minSession + time.Minute)
		w.s.shut("s2")
		w.s.set(func() { w.s.busy = map[string]bool{"s1": true} })
		enrolled := registrations()
		w.after(minSession - time.Second)
		if registrations() < enrolled+2 {
			t.Error("the client did not try again soon")
		}
		w.after(2 * minSession)
		enrolled = registrations()
		w.after(4 * minSession)
		if on() != "s1" || registrations() > enrolled+4 {
			t.Errorf("registered %d times with no other server available", registrations()-enrolled)
		}
	})
}

func TestKeepsOnlyServer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.addrs = []string{"s1"}
		w.up()
		conn, _ := w.c.Current()
		w.s.change(func(uint64) { w.s.leading["s1"] = false })
		w.after(time.Minute)
		if now, _ := w.c.Current(); now != conn {
			t.Error("left the only server")
		}
		w.s.change(func(uint64) { w.s.leading["s1"] = true })
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(10 * time.Second)
		w.wantPhase(id, 0, api.PhaseRunning)
	})
}

// The connection is open, but the server does not respond. A client that is waiting for a response notices after a
// second. Otherwise, it notices when gossip reports the server as failed.
func TestLeavesSilentServer(t *testing.T) {
	for name, doubt := range map[string]func(w *world, id api.ID){
		"slow response": func(w *world, id api.ID) { w.engine.Kill(id, driver.Exit{Code: 1}) },
		"failed in gossip": func(w *world, _ api.ID) {
			w.gossips(slices.DeleteFunc(slices.Clone(w.addrs),
				w.mine))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.tune = func(c *Config) { c.Tuning.LoadInterval = -1 } // the node does not send load reports
				w.up()
				id := w.s.place(w.c.NodeID(), job(nil), 0)
				w.after(time.Minute)
				first, ok := w.c.Current()
				if !ok {
					t.Fatal("there is no session")
				}
				w.s.set(func() { w.s.silent[first.(*memConn).addr] = true })
				w.after(time.Minute)
				if now, _ := w.c.Current(); now != first {
					t.Error("a healthy session was closed")
				}
				doubt(w, id)
				w.after(5 * time.Second)
				if now, ok := w.c.Current(); !ok || now.(*memConn).addr == first.(*memConn).addr {
					t.Errorf("five seconds later the session is %+v", now)
				}
			})
		})
	}
}
