package cubetest

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/network/edge/table"
	"cube/internal/test/tier"
)

const databaseTask = `
task "db" {
  driver = "fake"
  count  = %d
  env    = { RELEASE = "%d" }
  port "http" { at = 80 }
  update { order = "stop-first" }
  check "db" {
    type         = "exec"
    command      = ["echo"]
    routing_only = %t
  }
}`

// Neither idle connections nor min_healthy_time prolong the outage while a task's only instance is replaced.
func TestSingleInstanceIsReplacedQuickly(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, _, node *nodeTable) {
		c.Submit(fmt.Sprintf(databaseTask, 1, 1, false))
		c.healthy("db", 1, time.Minute)
		old := node.reaches("db", 1, time.Second)[0]
		for _, a := range c.Clients {
			a.Engine.SetConnections(old, 3)
		}
		c.Submit(fmt.Sprintf(databaseTask, 1, 2, false))
		start := time.Now()
		c.Eventually("the successor gets connections", time.Minute, func(context.Context) error {
			if ids, err := node.reached("db"); err != nil || slices.Contains(ids, old) {
				return fmt.Errorf("got %v, %v", ids, err)
			}
			return nil
		})
		if took := time.Since(start); took >= api.DefaultMinHealthyTime {
			t.Errorf("the replacement took %v", took)
		}
	})
}

func TestRoutingOnlyCheck(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, _, node *nodeTable) {
		var primary atomic.Uint64
		for _, a := range c.Clients {
			a.Engine.Hang(func(op string, key driver.Key) <-chan struct{} {
				if op == "exec" && uint64(key.Allocation) != primary.Load() {
					return make(chan struct{})
				}
				return nil
			})
		}
		c.Submit(fmt.Sprintf(databaseTask, 2, 1, true))
		c.healthy("db", 2, time.Minute)
		node.fails("db", table.ErrNoInstance, 0)
		members := append(node.reaches("0.db.db", 1, time.Second), node.reaches("1.db.db", 1, time.Second)...)
		for _, id := range []api.ID{members[1], members[0]} {
			primary.Store(uint64(id))
			c.Eventually("the name leads to the primary", time.Minute, func(context.Context) error {
				if ids, err := node.reached("db"); !slices.Equal(ids, []api.ID{id}) {
					return fmt.Errorf("got %v, %v", ids, err)
				}
				return nil
			})
		}

		c.Submit(fmt.Sprintf(databaseTask, 2, 2, true))
		replaced := func(slot int) {
			c.Eventually(fmt.Sprint("slot ", slot, " is replaced"), time.Minute, func(context.Context) error {
				if ids, err := node.reached(fmt.Sprint(slot, ".db.db")); err != nil || ids[0] == members[slot] {
					return fmt.Errorf("got %v, %v", ids, err)
				}
				return nil
			})
		}
		replaced(1)
		if got := node.reaches("db", 1, 0); got[0] != members[0] {
			t.Errorf("the primary was replaced first: the name leads to %v", got)
		}
		replaced(0)
		c.healthy("db", 2, time.Minute)
	})
}
