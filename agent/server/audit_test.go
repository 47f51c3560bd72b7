package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

func (m *member) auditFile() string { return filepath.Join(m.dir, "audit", "audit-000000000001.jsonl") }

// wantAudit verifies the audit log on all servers and checks that the reported problems match want.
func (m *member) wantAudit(want string) {
	t := m.cluster.t
	t.Helper()
	v, err := m.VerifyAudit(asOwner())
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

// refusalCount returns the number of refusals in the server's audit log.
func (m *member) refusalCount() (n int) {
	page, err := m.Refusals(asOwner(), &api.AuditQuery{Limit: api.MaxAuditLimit})
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	for _, e := range page.Entries {
		n += e.Count
	}
	return n
}

// fillAudit commits n entries.
func (m *member) fillAudit(n int) {
	for i := range n {
		p := m.Begin(&fsm.RecordAccess{}, replica.Origin{Audit: &api.AuditEntry{Who: "eve", Action: "test"}})
		if i%1000 == 0 || i == n-1 {
			if _, err := p.Wait(); err != nil {
				m.cluster.t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
	}
}

func TestAttackAuditFiles(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		all := newCluster(t).three()
		leader := leaderOf(all...)
		leader.fillAudit(4)
		leader.wantAudit("")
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
				if err := os.WriteFile(m.auditFile(), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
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
				leader.wantAudit(fmt.Sprintf("%s damaged at %d", m.cfg.Name, c.seq))
			}
			store(lines)
		}
	})
}

// TestAuditAfterCatchingUp restarts a follower twice. The first time, it replays its log. The second time, it needs a
// snapshot, which no longer contains the oldest entries that it has missed.
func TestAuditAfterCatchingUp(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		all := c.three()
		leader := leaderOf(all...)
		leader.fillAudit(3)
		n := 0
		if all[n] == leader {
			n++
		}
		follower := all[n]
		for _, missed := range []int{2, fsm.AuditWindow + 3000} {
			if err := follower.halt(); err != nil {
				t.Fatal(err)
			}
			leader.fillAudit(missed)
			leader.wantAudit(follower.cfg.Name + " unchecked at 0")
			if err := leader.Raft().Raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			follower = c.start(n+1, follower.cfg.ID, follower.dir, func(cfg *Config) { cfg.Joining = true })
			head := leader.Snapshot().AuditTail().Head
			follower.until("caught up", func(s *fsm.Snapshot) bool { return s.AuditTail().Head == head })
			time.Sleep(20 * time.Second)
			leader.wantAudit("")
		}
		if follower.Raft().RestoredAt() == 0 {
			t.Error("the follower did not need a snapshot")
		}
	})
}

func TestAttackRestoringRevokedGrant(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		root, eve := w.as("root"), w.granted("eve", api.RoleAdmin, api.AllNamespaces)
		snapshot := eve.expect(200, "", "GET /v1/operator/snapshot", "")
		root.expect(200, "", "POST /v1/access/grants/revoke", api.RevokeRequest{Who: "eve"})
		w.wantAudit("")
		first := w.Leadership()
		root.expect(200, "", "PUT /v1/operator/snapshot", snapshot)
		w.leadsAfter(first)
		eve.expect(403, "has no role", "GET /v1/jobs", "")
		w.wantAudit("")
		page, err := w.AuditEntries(asOwner(), api.AuditQuery{After: new(uint64)})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, e := range page.Entries {
			got += e.Who + " " + e.Action + ", "
		}
		if !strings.HasSuffix(got,
			"root access.grant, eve snapshot.save, root access.revoke, root snapshot.restore, ") {
			t.Error(got)
		}
	})
}

func TestAttackUnwritableAuditLog(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		root := w.as("root")
		exec := "POST /v1/allocations/" + w.instanceOf("shop:web").ID + "/exec"
		root.expect(409, "fake node", exec, execBody)
		saved := filepath.Join(w.dir, "saved")
		if os.Rename(w.auditFile(), saved) != nil || os.Mkdir(w.auditFile(), 0o700) != nil {
			t.Fatal("cannot block the audit file")
		}
		for _, request := range []string{exec, "GET /v1/operator/snapshot", "GET /v1/trust/recovery-key",
			"GET /v1/secrets/db/value"} {
			root.expect(503, "cannot write its audit log", request, execBody)
		}
		root.expect(503, "audit log", "POST /v1/access/tokens", api.TokenRequest{Name: "ci", Role: api.RoleCI})
		root.expect(200, "", "POST /v1/jobs/shop:web/scale", `{"Count": 4}`)

		if os.Remove(w.auditFile()) != nil || os.Rename(saved, w.auditFile()) != nil {
			t.Fatal("cannot put the audit file back")
		}
		root.expect(409, "fake node", exec, execBody)
		root.expect(200, "count=4", "GET /v1/audit?action=job", "")
		w.wantAudit("")
	})
}

func TestAttackSecretsInAuditLog(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		const planted = "planted0123456789abcdefghij"
		root, j := w.as("root"), tenantJob("shop:db", 1)
		j.Tasks[0].Env = map[string]string{"A": planted}
		root.expect(200, "", "POST /v1/jobs", api.Submission{Job: j})
		root.send("POST /v1/allocations/"+w.instanceOf("shop:web").ID+"/exec",
			api.ExecRequest{Command: []string{"psql " + planted, planted}, Env: j.Tasks[0].Env})
		root.expect(200, "", "PUT /v1/secrets/db", planted)
		root.expect(200, "", "GET /v1/secrets/db/value", "")
		root.expect(200, `"Object":"db"`, "GET /v1/audit?action=secret.get", "")
		root.send("POST /v1/jobs/cube_"+planted+"/stop", "")
		w.as("eve").send("GET /v1/jobs/cube_"+planted+"?token="+planted, "")
		if text := root.expect(200, "program=psql", "GET /v1/audit", ""); strings.Contains(text, "planted") {
			t.Error(text)
		}
	})
}

func TestAttackRefusalFlood(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		root, eve := w.as("root"), w.as("eve")
		head := w.Snapshot().AuditTail().Head
		for i := range 10_000 {
			w.RecordRefusal(api.AuditEntry{Action: "join", From: fmt.Sprint(i)})
		}
		for range 50 {
			eve.send("POST /v1/jobs/shop:web/stop", "")
		}
		root.expect(200, `"Count":50,`, "GET /v1/audit?who=eve&object=shop:&action=job.stop", "")
		text := root.expect(200, `"Count":9900,`, "GET /v1/audit?result=denied&limit=1000", "")
		if n := strings.Count(text, `"Seq"`); n != 102 || w.Snapshot().AuditTail().Head != head {
			t.Errorf("got %d entries, or refusals were replicated", n)
		}
		w.wantAudit("")
	})
}

func TestAuditOfUnsuccessfulRequests(t *testing.T) {
	var foreign string
	withTenants(t, func(_ *testing.T, w tenants) {
		w.setSecret("db", "x")
		foreign = string(w.saved())
	})
	withTenants(t, func(t *testing.T, w tenants) {
		root, eve := w.as("root"), w.granted("eve", api.RoleDeveloper, "shop")
		eve.expect(403, "CUBE_NAMESPACE=shop", "POST /v1/jobs", api.Submission{Job: tenantJob("web", 1)})
		root.expect(200, `"Object":"web"`, "GET /v1/audit?result=denied", "")
		root.expect(409, "recovery key", "PUT /v1/operator/snapshot", foreign)
		root.expect(200, "snapshot.restore", "GET /v1/audit?result=failed", "")
		w.wantAudit("")
	})
}
