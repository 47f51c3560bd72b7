package server

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

func (m *member) setSecret(name, value string) {
	t := m.cluster.t
	t.Helper()
	if _, err := m.SetSecret(asOwner(), name, []byte(value), api.WriteMeta{}); err != nil {
		t.Fatal(err)
	}
}

// confidentialJob returns a job that uses the secret db and has a sensitive value.
func confidentialJob(token string) *api.Job {
	j := job("web", 1)
	j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db"), "TOKEN": token}
	j.Tasks[0].Sensitive = []string{"TOKEN", "TOKEN"} // a duplicate must not be encrypted twice
	return j
}

// placeConfidential starts a server and a node, and places one instance of confidentialJob.
func placeConfidential(t *testing.T) (*member, *node, rpc.SecretQuery) {
	c := newCluster(t)
	m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
	n := c.node(1)
	n.connect(m)
	n.register(m)
	m.setSecret("db", "hunter2")
	m.setSecret("other", "hunter3")
	m.register(confidentialJob("hunter4"))
	m.until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 1 })
	poll := n.poll()
	if bytes.Contains(poll.Specs[0].Body, []byte("hunter")) {
		t.Error("the job that the node saves contains a value")
	}
	return m, n, rpc.SecretQuery{Node: n.row.ID, Allocation: poll.Assignments[0].ID, Epoch: poll.Epoch}
}

func TestAttackSecretsOfOtherAllocations(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m, n, q := placeConfidential(t)
		got, err := n.dispatcher().AllocationSecrets(t.Context(), &q)
		if err != nil || len(got.Values) != 1 || string(got.Values["db"]) != "hunter2" ||
			got.Inputs[""].Env["TOKEN"] != "hunter4" {
			t.Fatalf("own allocation: %+v, %v", got, err)
		}
		thief := m.cluster.node(2)
		thief.connect(m)
		thief.register(m)
		_, err = thief.dispatcher().AllocationSecrets(t.Context(), &q)
		wantCode(t, err, api.CodeForbidden)

		messages := map[string]bool{}
		ask := func(n *node, id api.ID) {
			_, err := n.dispatcher().AllocationSecrets(t.Context(),
				&rpc.SecretQuery{Node: n.row.ID, Allocation: id, Epoch: q.Epoch})
			if api.CodeOf(err) != api.CodeNotFound {
				t.Fatalf("%s asked for allocation %d: %v", n.row.Name, id, err)
			}
			messages[err.Error()] = true
		}
		ask(thief, q.Allocation)
		ask(thief, q.Allocation+1000)
		if _, err := m.Report(t.Context(), &rpc.Report{Node: n.row.ID, Incarnation: n.row.Incarnation,
			Statuses: []api.AllocationStatus{{ID: q.Allocation, Seq: 1, Phase: api.PhaseFailed}}}); err != nil {
			t.Fatal(err)
		}
		ask(n, q.Allocation)
		if len(messages) != 1 {
			t.Errorf("the refusals differ: %v", messages)
		}
	})
}

func TestAttackSecretNamesAndValues(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		for _, name := range []string{"", "..", "../x", "a/../../b", "%2e%2e", "a\x00", "a b", "a}b", `a"b`, "shop:",
			":db", "a:b:c", "Shop:db", strings.Repeat("x", 64<<10)} {
			_, err := m.SetSecret(asOwner(), name, []byte("x"), api.WriteMeta{})
			wantCode(t, err, api.CodeInvalid)
			_, err = m.SecretValue(asOwner(), name, 0)
			wantCode(t, err, api.CodeInvalid)
			wantCode(t, m.DeleteSecret(asOwner(), name, api.WriteMeta{}), api.CodeInvalid)
		}
		for size, code := range map[int]api.Code{0: api.CodeInvalid, 2 << 20: api.CodeTooLarge} {
			_, err := m.SetSecret(asOwner(), "db", make([]byte, size), api.WriteMeta{})
			wantCode(t, err, code)
		}
		for c := range m.Snapshot().Secrets() {
			t.Errorf("secret %q was stored", c.Name)
		}
	})
}

func TestSensitiveValuesAreComparedEncrypted(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m, _, _ := placeConfidential(t)
		if m.register(confidentialJob("hunter4")).Jobs[0].Changed {
			t.Error("the same job created a new version")
		}
		stored := m.Snapshot().Job("web").Tasks[0].Env["TOKEN"]
		for token, want := range map[string]api.DiffKind{"hunter4": api.DiffNone, "hunter5": api.DiffEdited,
			stored: api.DiffEdited} {
			f, err := m.PlanJobs(asOwner(), api.Submission{Job: confidentialJob(token)})
			shown, _ := json.Marshal(f)
			if err != nil || f.Jobs[0].Diff.Kind != want || bytes.Contains(shown, []byte(stored)) {
				t.Errorf("plan with %s: %s, %v", token, shown, err)
			}
		}
		for range 2 {
			r, err := m.RegisterJobs(asOwner(), api.Submission{Job: confidentialJob("hunter5")},
				api.WriteMeta{RequestID: "retried"})
			if err != nil || !r.Jobs[0].Changed || r.Jobs[0].Version != 2 {
				t.Errorf("got %+v, %v", r, err)
			}
			m.setSecret("db", "hunter6") // a change between the attempts must not matter
		}
		if bytes.Contains(m.saved(), []byte("hunter")) {
			t.Error("the snapshot contains a value")
		}
	})
}

func TestSecretUsersDuringRollout(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		w.setSecret("db", "old")
		w.start(confidentialJob("x"))
		w.setSecret("db", "new")
		if text := w.as("root").expect(200, "", "GET /v1/secrets/db", ""); strings.Count(text, `["web"]`) != 2 {
			t.Errorf("both versions should be in use: %s", text)
		}
	})
}

func TestJobViewDoesNotModifyTheState(t *testing.T) {
	j := job("web", 1)
	j.Origin = api.NewReason(api.ReasonSecretChanged, "db", 2)
	if view := view.Job(j); view.Origin == j.Origin {
		t.Errorf("the stored origin became %q", j.Origin)
	}
}

func TestAttackSecretsAsDeveloper(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		m.setSecret("shop:db", "x")
		m.setSecret("db", "x")
		developer := api.Grant{Role: api.RoleDeveloper, Namespace: api.DefaultNamespace}
		ctx := api.WithPermissions(t.Context(), &api.Permissions{Who: "bob", Grants: []api.Grant{developer}})
		if list, _, err := m.ListSecrets(ctx, api.Query{}); err != nil || len(list) != 1 || list[0].Name != "db" {
			t.Errorf("got %v, %v, want only db", list, err)
		}
		m.register(confidentialJob("x"))
		if _, err := m.SetSecret(ctx, "db", []byte("y"), api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		onHost := confidentialJob("x")
		task := onHost.Tasks[0]
		task.Driver, task.Image, task.Command = "raw_exec", "", "/bin/sh"
		m.register(onHost)
		_, err := m.SetSecret(ctx, "default:db", []byte("z"), api.WriteMeta{})
		wantCode(t, err, api.CodeForbidden)
		_, err = m.RevertSecret(ctx, "db", api.SecretRevert{}, api.WriteMeta{})
		wantCode(t, err, api.CodeForbidden)
	})
}

func TestSetSecretReportsSkippedJobs(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		root, j := w.as("root"), tenantJob("app", 1)
		root.expect(200, "", "PUT /v1/secrets/db", "old")
		j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db")}
		w.register(j)
		root.expect(200, "", "POST /v1/deployments/app", api.DeploymentAction{Action: api.DeploymentPause})
		root.expect(200, `"Skipped":["app"]`, "PUT /v1/secrets/db", "new")
	})
}
