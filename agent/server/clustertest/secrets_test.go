package clustertest

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// confidentialJob returns a job that uses the secret db and has a sensitive value.
func confidentialJob(token string) *api.Job {
	j := cubetest.Job("web", 1)
	j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db"), "TOKEN": token}
	j.Tasks[0].Sensitive = []string{"TOKEN", "TOKEN"} // a duplicate must not be encrypted twice
	return j
}

// placeConfidential starts a server and a node, and places one instance of confidentialJob.
func placeConfidential(t *testing.T) (*cubetest.Server, *cubetest.FakeNode, rpc.SecretQuery) {
	c := cubetest.Empty(t)
	m := cubetest.LeaderOf(c.StartServer(1, "s1"))
	n := c.FakeNode(1)
	n.Connect(m)
	n.Register(m)
	m.SetSecret("db", "hunter2")
	m.SetSecret("other", "hunter3")
	m.Register(confidentialJob("hunter4"))
	m.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 1 })
	poll := n.Poll()
	if bytes.Contains(poll.Specs[0].Body, []byte("hunter")) {
		t.Error("the job that the node saves contains a value")
	}
	return m, n, rpc.SecretQuery{Node: n.Row.ID, Allocation: poll.Assignments[0].ID, Epoch: poll.Epoch}
}

func TestAttackSecretsOfOtherAllocations(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m, n, q := placeConfidential(t)
		got, err := n.Dispatcher().AllocationSecrets(t.Context(), &q)
		if err != nil || len(got.Values) != 1 || string(got.Values["db"]) != "hunter2" ||
			got.Inputs[""].Env["TOKEN"] != "hunter4" {
			t.Fatalf("own allocation: %+v, %v", got, err)
		}
		thief := m.Cluster.FakeNode(2)
		thief.Connect(m)
		thief.Register(m)
		_, err = thief.Dispatcher().AllocationSecrets(t.Context(), &q)
		cubetest.WantCode(t, err, api.CodeForbidden)

		messages := map[string]bool{}
		ask := func(n *cubetest.FakeNode, id api.ID) {
			_, err := n.Dispatcher().AllocationSecrets(t.Context(),
				&rpc.SecretQuery{Node: n.Row.ID, Allocation: id, Epoch: q.Epoch})
			if api.CodeOf(err) != api.CodeNotFound {
				t.Fatalf("%s asked for allocation %d: %v", n.Row.Name, id, err)
			}
			messages[err.Error()] = true
		}
		ask(thief, q.Allocation)
		ask(thief, q.Allocation+1000)
		if _, err := m.Dispatcher.Report(t.Context(), &rpc.Report{Node: n.Row.ID, Incarnation: n.Row.Incarnation,
			Statuses: []model.AllocationStatus{{ID: q.Allocation, Seq: 1, Phase: api.PhaseFailed}}}); err != nil {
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
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		for _, name := range []string{"", "..", "../x", "a/../../b", "%2e%2e", "a\x00", "a b", "a}b", `a"b`, "shop:",
			":db", "a:b:c", "Shop:db", strings.Repeat("x", 64<<10)} {
			_, err := m.Secrets.SetSecret(cubetest.AsOwner(), name, []byte("x"), api.WriteMeta{})
			cubetest.WantCode(t, err, api.CodeInvalid)
			_, err = m.Secrets.SecretValue(cubetest.AsOwner(), name, 0)
			cubetest.WantCode(t, err, api.CodeInvalid)
			cubetest.WantCode(t, m.Secrets.DeleteSecret(cubetest.AsOwner(), name, api.WriteMeta{}), api.CodeInvalid)
		}
		for size, code := range map[int]api.Code{0: api.CodeInvalid, 2 << 20: api.CodeTooLarge} {
			_, err := m.Secrets.SetSecret(cubetest.AsOwner(), "db", make([]byte, size), api.WriteMeta{})
			cubetest.WantCode(t, err, code)
		}
		for c := range m.Snapshot().Secrets() {
			t.Errorf("secret %q was stored", c.Name)
		}
	})
}

func TestSensitiveValuesAreComparedEncrypted(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m, _, _ := placeConfidential(t)
		if m.Register(confidentialJob("hunter4")).Jobs[0].Changed {
			t.Error("the same job created a new version")
		}
		stored := m.Snapshot().Job("web").Tasks[0].Env["TOKEN"]
		for token, want := range map[string]api.DiffKind{"hunter4": api.DiffNone, "hunter5": api.DiffEdited,
			stored: api.DiffEdited} {
			f, err := m.Jobs.PlanJobs(cubetest.AsOwner(), api.Submission{Job: confidentialJob(token)})
			shown, _ := json.Marshal(f)
			if err != nil || f.Jobs[0].Diff.Kind != want || bytes.Contains(shown, []byte(stored)) {
				t.Errorf("plan with %s: %s, %v", token, shown, err)
			}
		}
		for range 2 {
			r, err := m.Jobs.RegisterJobs(cubetest.AsOwner(), api.Submission{Job: confidentialJob("hunter5")},
				api.WriteMeta{RequestID: "retried"})
			if err != nil || !r.Jobs[0].Changed || r.Jobs[0].Version != 2 {
				t.Errorf("got %+v, %v", r, err)
			}
			m.SetSecret("db", "hunter6") // a change between the attempts must not matter
		}
		if bytes.Contains(m.SaveSnapshot(), []byte("hunter")) {
			t.Error("the snapshot contains a value")
		}
	})
}

func TestSecretUsersDuringRollout(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.SetSecret("db", "old")
		w.Deploy(confidentialJob("x"))
		w.SetSecret("db", "new")
		if text := w.As("root").Expect(200, "", "GET /v1/secrets/db", ""); strings.Count(text, `["web"]`) != 2 {
			t.Errorf("both versions should be in use: %s", text)
		}
	})
}

func TestJobViewDoesNotModifyTheState(t *testing.T) {
	j := cubetest.Job("web", 1)
	j.Origin = reason.SecretChanged.New("db", 2)
	if view := view.Job(j); view.Origin == j.Origin {
		t.Errorf("the stored origin became %q", j.Origin)
	}
}

func TestAttackSecretsAsDeveloper(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		m.SetSecret("shop:db", "x")
		m.SetSecret("db", "x")
		developer := api.Grant{Role: api.RoleDeveloper, Namespace: api.DefaultNamespace}
		ctx := api.WithPermissions(t.Context(), &api.Permissions{Who: "bob", Grants: []api.Grant{developer}})
		if list, _, err := m.Secrets.ListSecrets(ctx, api.Query{}); err != nil || len(list) != 1 ||
			list[0].Name != "db" {
			t.Errorf("got %v, %v, want only db", list, err)
		}
		m.Register(confidentialJob("x"))
		if _, err := m.Secrets.SetSecret(ctx, "db", []byte("y"), api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		onHost := confidentialJob("x")
		onHost.Tasks[0].SharedMounts = []api.VolumeRequest{{Name: "nfs", Destination: "/nfs"}}
		m.Register(onHost)
		_, err := m.Secrets.SetSecret(ctx, "default:db", []byte("z"), api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeForbidden)
		_, err = m.Secrets.RevertSecret(ctx, "db", api.SecretRevert{}, api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeForbidden)
	})
}

func TestSetSecretReportsSkippedJobs(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root, j := w.As("root"), cubetest.TenantJob("app", 1)
		root.Expect(200, "", "PUT /v1/secrets/db", "old")
		j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db")}
		w.Register(j)
		root.Expect(200, "", "POST /v1/deployments/app", api.DeploymentAction{Action: api.DeploymentPause})
		root.Expect(200, `"Skipped":["app"]`, "PUT /v1/secrets/db", "new")
	})
}
