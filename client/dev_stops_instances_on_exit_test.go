package client

import (
	"testing"
	"time"

	"cube/api"
)

func TestDevRemovesInstances(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Dev = true }
		w.up()
		w.s.place(w.c.NodeID(), job(nil), 0)
		w.s.place(w.c.NodeID(), job(map[string]any{"ignore_signal": true}, named("deaf")), 0)
		w.s.place(w.c.NodeID(), job(map[string]any{"start_delay": "1h"}, named("slow")), 0)
		w.after(time.Second)
		w.wantCount(2)
		start := time.Now()
		w.down()
		w.wantCount(0)
		if took := time.Since(start); took > api.DefaultKillTimeout+time.Second {
			t.Errorf("shutdown took %v", took)
		}
	})
}
