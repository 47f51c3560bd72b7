package clustertest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

func auditFile(m *cubetest.Server) string {
	return filepath.Join(m.Config.DataDir, "audit", "audit-000000000001.jsonl")
}

// wantAudit verifies the audit log on all servers and checks that the reported problems match want.
func wantAudit(m *cubetest.Server, want string) {
	t := m.T
	t.Helper()
	v, err := m.Audit.VerifyAudit(cubetest.AsOwner())
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, c := range v.Servers {
		if c.Status != api.AuditIntact {
			got += fmt.Sprintf("%s %s at %d", c.Server, c.Status, c.Seq)
		}
	}
	if got != want {
		t.Errorf("got %+v, want %q", v.Servers, want)
	}
}

// fillAudit commits n entries.
func fillAudit(m *cubetest.Server, n int) {
	for i := range n {
		p := m.Replica.Begin(&fsm.RecordAccess{}, replica.Origin{Audit: &api.AuditEntry{Who: "eve", Action: "test"}})
		if i%1000 == 0 || i == n-1 {
			if _, err := p.Wait(); err != nil {
				m.T.Fatal(err)
			}
			time.Sleep(time.Second)
		}
	}
}

func TestAttackAuditFiles(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		all := cubetest.Empty(t).StartThree()
		leader := cubetest.LeaderOf(all...)
		fillAudit(leader, 4)
		wantAudit(leader, "")
		lines := leader.Snapshot().AuditTail().Lines
		forge := func(from, to int) []string { // rewrites the entries after from, with valid hashes
			e, _ := api.ParseAuditLine(lines[from-1])
			forged, head := lines[:from:from], e.Head()
			for range to - from {
				var line string
				line, head = head.Append(api.AuditEntry{Who: "bob"})
				forged = append(forged, line)
			}
			return forged
		}
		for _, m := range all {
			store := func(lines []string) {
				if err := os.WriteFile(auditFile(m), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for _, c := range []struct {
				lines []string
				seq   int
			}{
				{[]string{lines[0], strings.Replace(lines[1], "eve", "bob", 1), lines[2], lines[3]}, 2},
				{[]string{lines[0], lines[1], lines[3]}, 3},
				{lines[:3], 4}, {lines[1:], 1}, {nil, 1}, {forge(2, 4), 3}, {forge(4, 5), 5},
			} {
				store(c.lines)
				wantAudit(leader, fmt.Sprintf("%s damaged at %d", m.Name, c.seq))
			}
			store(lines)
		}
	})
}

// TestAuditAfterCatchingUp restarts a follower twice. The first time, it replays its log. The second time, it needs a
// snapshot, which no longer contains the oldest entries that it has missed.
func TestAuditAfterCatchingUp(t *testing.T) {
	tier.Slow(t)
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		all := c.StartThree()
		leader := cubetest.LeaderOf(all...)
		fillAudit(leader, 3)
		n := 0
		if all[n] == leader {
			n++
		}
		follower := all[n]
		for _, missed := range []int{2, fsm.AuditWindow + 3000} {
			if err := follower.Stop(); err != nil {
				t.Fatal(err)
			}
			fillAudit(leader, missed)
			wantAudit(leader, follower.Name+" unchecked at 0")
			if err := leader.Replica.Raft().Raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			follower.Start()
			head := leader.Snapshot().AuditTail().Head
			follower.Until("caught up", func(s *fsm.Snapshot) bool { return s.AuditTail().Head == head })
			time.Sleep(20 * time.Second)
			wantAudit(leader, "")
		}
		if follower.Replica.Raft().RestoredAt() == 0 {
			t.Error("the follower did not need a snapshot")
		}
	})
}

func TestAttackRestoringRevokedGrant(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root, eve := w.As("root"), w.Granted("eve", api.RoleAdmin, api.AllNamespaces)
		snapshot := eve.Expect(200, "", "GET /v1/operator/snapshot", "")
		root.Expect(200, "", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: "eve"})
		root.Expect(400, "this cluster is in use", "PUT /v1/operator/snapshot", snapshot)
		eve.Expect(403, "has no role", "GET /v1/jobs", "")
		w.Granted("dev", api.RoleDeveloper, api.AllNamespaces).Expect(403, "", "POST /v1/operator/resume", "")
		wantAudit(w.Server, "")
	})
}

func TestAttackUnwritableAuditLog(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root := w.As("root")
		execBody := api.ExecRequest{Command: []string{"sh"}}
		exec := "POST /v1/allocations/" + w.InstanceOf("shop:web").ID + "/exec"
		root.Expect(409, "fake node", exec, execBody)
		saved := filepath.Join(w.Config.DataDir, "saved")
		if os.Rename(auditFile(w.Server), saved) != nil || os.Mkdir(auditFile(w.Server), 0o700) != nil {
			t.Fatal("cannot block the audit file")
		}
		for _, request := range []string{exec, "GET /v1/operator/snapshot", "GET /v1/trust/recovery-key",
			"GET /v1/secrets/db/value"} {
			root.Expect(503, "cannot write its audit log", request, execBody)
		}
		root.Expect(503, "audit log", "POST /v1/access/tokens", api.TokenRequest{Name: "ci", Role: api.RoleCI})
		root.Expect(200, "", "POST /v1/jobs/shop:web/scale", `{"Count": 4}`)

		if os.Remove(auditFile(w.Server)) != nil || os.Rename(saved, auditFile(w.Server)) != nil {
			t.Fatal("cannot put the audit file back")
		}
		root.Expect(409, "fake node", exec, execBody)
		root.Expect(200, "count=4", "GET /v1/audit?action=job", "")
		wantAudit(w.Server, "")
	})
}

func TestAttackSecretsInAuditLog(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		const planted = "planted0123456789abcdefghij"
		root, j := w.As("root"), cubetest.TenantJob("shop:db", 1)
		j.Tasks[0].Env = map[string]string{"A": planted}
		root.Expect(200, "", "POST /v1/jobs", api.Submission{Job: j})
		root.Send("POST /v1/allocations/"+w.InstanceOf("shop:web").ID+"/exec",
			api.ExecRequest{Command: []string{"psql " + planted, planted}, Env: j.Tasks[0].Env})
		root.Expect(200, "", "PUT /v1/secrets/db", planted)
		root.Expect(200, "", "GET /v1/secrets/db/value", "")
		root.Expect(200, `"Object":"db"`, "GET /v1/audit?action=secret.get", "")
		root.Send("POST /v1/jobs/cube_"+planted+"/stop", "")
		w.As("eve").Send("GET /v1/jobs/cube_"+planted+"?token="+planted, "")
		if text := root.Expect(200, "program=psql", "GET /v1/audit", ""); strings.Contains(text, "planted") {
			t.Error(text)
		}
	})
}

func TestAttackRefusalFlood(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root, eve := w.As("root"), w.As("eve")
		head := w.Snapshot().AuditTail().Head
		for i := range 10_000 {
			w.Audit.RecordRefusal(api.AuditEntry{Action: "join", From: fmt.Sprint(i)})
		}
		for range 50 {
			eve.Send("POST /v1/jobs/shop:web/stop", "")
		}
		root.Expect(200, `"Count":50,`, "GET /v1/audit?who=eve&object=shop:&action=job.stop", "")
		text := root.Expect(200, `"Count":9900,`, "GET /v1/audit?result=denied&limit=1000", "")
		if n := strings.Count(text, `"Seq"`); n != 102 || w.Snapshot().AuditTail().Head != head {
			t.Errorf("got %d entries, or refusals were replicated", n)
		}
		wantAudit(w.Server, "")
	})
}

func TestAuditOfUnsuccessfulRequests(t *testing.T) {
	var foreign string
	cubetest.WithTenants(t, func(_ *testing.T, w cubetest.Tenants) {
		w.SetSecret("db", "x")
		foreign = string(w.SaveSnapshot())
	})
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root, eve := w.As("root"), w.Granted("eve", api.RoleDeveloper, "shop")
		eve.Expect(403, "CUBE_NAMESPACE=shop", "POST /v1/jobs", api.Submission{Job: cubetest.TenantJob("web", 1)})
		root.Expect(200, `"Object":"web"`, "GET /v1/audit?result=denied", "")
		root.Expect(400, "in use", "PUT /v1/operator/snapshot", foreign)
		root.Expect(200, "snapshot.restore", "GET /v1/audit?result=failed", "")
		wantAudit(w.Server, "")
	})
}
