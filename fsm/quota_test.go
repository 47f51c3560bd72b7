package fsm

import (
	"bytes"
	"testing"

	"cube/api"
)

func TestCommitChecksQuota(t *testing.T) {
	for name, limit := range map[string]func(instances int64) api.Quota{
		"instances": func(n int64) api.Quota { return api.Quota{Instances: &n} },
		"cpu":       func(n int64) api.Quota { n *= oneSize.CPU; return api.Quota{CPU: &n} },
		"memory":    func(n int64) api.Quota { n *= oneSize.Memory; return api.Quota{Memory: &n} },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.nodes("n1", "n2")
			for _, job := range []string{"shop", "shop:web", "shops:web"} {
				c.register(testJob(job, api.JobService, 4))
				c.run(job, 1, "n1")
			}
			place := func(slots ...uint32) int {
				p := c.plan("shop:web", api.EvalBlocked)
				for _, slot := range slots {
					c.put(p, slot, "n2")
				}
				return c.ok(&CommitPlan{Plan: p}).Accepted
			}
			c.refused(api.CodeInvalid, &SetQuota{"shop", limit(-2)})
			c.refused(api.CodeInvalid, &SetQuota{"shop:", limit(2)})
			c.ok(&SetQuota{"shop", limit(2)})
			equal(t, "placed within the quota", place(1, 2), 1)

			if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
				t.Fatal(err)
			}
			equal(t, "placed after a restore", place(2), 0)
			c.report(c.live("shop:web")[0], api.PhaseFailed)
			equal(t, "placed after an instance ended", place(2, 3), 1)

			none := int64(api.Unlimited)
			c.ok(&SetQuota{"shop", api.Quota{CPU: &none, Memory: &none, Instances: &none}})
			equal(t, "placed without a quota", place(0, 3), 2)
		})
	}
}
