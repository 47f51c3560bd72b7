package client

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/client/driver"
)

// leaveInstance starts an instance and stops the agent. It returns the owner of the instance.
func (w *world) leaveInstance() driver.Owner {
	w.up()
	w.s.place(w.c.NodeID(), job(nil), 0)
	w.after(time.Second)
	w.only()
	w.down()
	return w.owner()
}

func TestNewIdentityRemovesOldInstances(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		old := w.leaveInstance()
		w.tune = func(c *Config) { c.NewIdentity = true }
		w.gossips(nil)
		for range 2 {
			w.up()
			w.after(time.Minute)
			w.down()
		}
		if left := w.engine.Instances(old); len(left) != 1 || !left[0].Running {
			t.Fatalf("the instance was stopped before the client joined a cluster: %+v", left)
		}

		w.tune = nil
		w.gossips([]string{"s1"})
		w.up()
		w.after(time.Minute)
		if left := w.engine.Instances(old); len(left) != 0 {
			t.Errorf("old instances are left: %+v", left)
		}
		if left, err := w.c.dir.PreviousIdentities(); len(left) != 0 || err != nil {
			t.Errorf("previous identities are left: %v, %v", left, err)
		}
	})
}

func TestNewIdentityOfCopyKeepsInstances(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		original := w.leaveInstance()
		copied := filepath.Join(w.dir, "copy")
		if err := os.CopyFS(copied, os.DirFS(w.config().DataDir)); err != nil {
			t.Fatal(err)
		}
		w.tune = func(c *Config) {
			c.NewIdentity = true
			c.DataDir = copied
		}
		w.up()
		w.after(time.Minute)
		if left := w.engine.Instances(original); len(left) != 1 || !left[0].Running {
			t.Errorf("the copy stopped the instance of the original: %+v", left)
		}
	})
}
