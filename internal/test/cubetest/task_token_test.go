package cubetest

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"cube/agent"
	"cube/api"
	"cube/api/rest"
	"cube/internal/protocol/identity"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// tokenHolders runs tasks with api blocks, and uses their tokens.
type tokenHolders struct {
	*Cluster
	server *agent.Agent
}

func withTokenHolders(t *testing.T, test func(*testing.T, *tokenHolders)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		h := &tokenHolders{Cluster: c}
		c.Servers[0].started = func(a *agent.Agent) { h.server = a }
		c.Servers[0].RestartWith(nil)
		c.NodesReady(1, time.Minute)
		test(t, h)
	})
}

func (h *tokenHolders) run(as *rest.Client, job, body string) error {
	source := fmt.Sprintf("task %q {\ndriver = \"fake\"\n%s\n}", api.ShortName(job), body)
	_, err := as.RegisterJobs(h.t.Context(), api.Submission{Source: source, Namespace: api.NamespaceOf(job)},
		api.WriteMeta{})
	return err
}

// secretOf waits for the job's current version, and derives the token of its instance.
func (h *tokenHolders) secretOf(job string) string {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), 5*time.Minute)
	defer cancel()
	if err := h.Up().Wait(ctx, api.RegisteredJob{Name: job}); err != nil {
		h.t.Fatal(err)
	}
	return h.secretOfRunning(job)
}

func (h *tokenHolders) secretOfRunning(job string) string {
	h.t.Helper()
	id, _ := h.server.Server().Replica.Snapshot().Text().Parse(h.Runs(job, 1, time.Minute)[0].ID)
	row, _ := h.server.Server().Replica.Snapshot().Row(id)
	access, err := h.server.Server().Access.APIAccess(&row)
	if err != nil {
		h.t.Fatal(err)
	}
	return access.Token
}

func (h *tokenHolders) with(secret string) *rest.Client {
	return rest.NewTransportClient(bearer{h.Cluster, h.Servers[0].IP + ":5556", secret})
}

func (h *tokenHolders) reads(as *rest.Client, job string) error {
	_, _, err := as.Job(h.t.Context(), job, api.Query{})
	return err
}

const ciBlock = `api { role = "ci" }`

func TestTaskTokenCannotGrow(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		ctx, w, ci := t.Context(), api.WriteMeta{}, h.WithRole(api.RoleCI, "")
		WantWords(t, h.run(ci, "lab:boss", `api { role = "viewer" }`), `the "logs" capability`)
		WantWords(t, h.run(h.Up(), "lab:boss", `api { role = "admin" }`), "role must be")
		WantCode(t, h.run(ci, "lab:boss", ciBlock), "")
		WantCode(t, h.run(ci, "lab:once", ciBlock), "")
		WantCode(t, h.run(ci, "lab:once", ""), "")
		WantCode(t, h.run(ci, "lab:piece", "type = \"batch\"\nparameterized {}\n"+ciBlock), "")
		secret := h.secretOf("lab:boss")
		task := h.with(secret)
		WantCode(t, h.run(task, "lab:plain", ""), "")

		refused := func(_ any, err error) {
			t.Helper()
			WantCode(t, err, api.CodeForbidden)
		}
		refused(nil, h.run(task, "shop:plain", ""))
		refused(nil, h.reads(task, "shop:plain"))
		refused(nil, h.run(task, "lab:plain", ciBlock))
		refused(nil, h.run(task, "lab:boss", ""))
		refused(task.RevertJob(ctx, "lab:once", api.RevertRequest{To: "1"}, w))
		refused(task.DispatchJob(ctx, "lab:piece", api.DispatchRequest{}, w))
		refused(task.RestartJob(ctx, "lab:boss", api.RestartRequest{}, w))
		refused(task.ScaleJob(ctx, "lab:boss", api.ScaleRequest{Count: 2}, w))
		refused(task.CreateCode(ctx, api.CodeRequest{}, w))
		refused(task.SetSecret(ctx, "lab:key", []byte("value"), w))
		WantWords(t, task.Logout(ctx, w), "stop its instance")

		WantCode(t, h.reads(h.with(h.secretOf("lab:plain")), "lab:plain"), api.CodeUnauthenticated)
		pin, _ := identity.TokenPin(secret)
		forged, _ := identity.TokenSecret(secret)
		forged[31]++
		WantWords(t, h.reads(h.with(identity.FormatToken(pin, forged)), "lab:boss"), "missing, invalid or expired")

		waiting := make(chan error, 1)
		go func() {
			_, _, err := task.JobResults(ctx, "lab:piece", api.Query{Index: 1})
			waiting <- err
		}()
		time.Sleep(5 * time.Second)
		_, err := ci.StopJob(ctx, "lab:boss", api.StopRequest{}, w)
		WantCode(t, err, "")
		time.Sleep(3 * time.Second)
		if len(waiting) == 0 || <-waiting == nil {
			t.Error("a query outlasts the token")
		}
		WantWords(t, h.reads(task, "lab:boss"), "has ended with its instance")
	})
}

func TestTaskTokenEndsWithItsSubmitter(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		leaver, stayer := h.WithRole(api.RoleCI, "lab"), h.WithRole(api.RoleDeveloper, "lab")
		WantCode(t, h.run(leaver, "lab:boss", ciBlock), "")
		stolen := h.secretOf("lab:boss")
		WantCode(t, h.run(stayer, "lab:boss", ciBlock), "")
		if h.secretOf("lab:boss") != stolen {
			t.Error("an unchanged file has replaced the instance")
		}
		WantCode(t, h.reads(h.with(stolen), "lab:boss"), "")

		_, err := h.Up().RevokeTokens(t.Context(), "with-ci", api.WriteMeta{})
		WantCode(t, err, "")
		h.WithRole(api.RoleCI, "lab") // A new token of the same name changes nothing.
		WantCode(t, h.reads(h.with(stolen), "lab:boss"), api.CodeTokenReplaced)
		stolen = h.secretOfRunning("lab:boss") // The leaver's code may pass it on.
		WantWords(t, h.reads(h.with(stolen), "lab:boss"), "has lost its role")
		if job, _, _ := stayer.Job(t.Context(), "lab:boss", api.Query{}); job.Summary.WorkProblem == nil {
			t.Error("the job shows no problem")
		}
		WantCode(t, h.run(stayer, "lab:boss", ciBlock), "")
		WantCode(t, h.reads(h.with(stolen), "lab:boss"), api.CodeForbidden)
		WantCode(t, h.reads(h.with(h.secretOf("lab:boss")), "lab:boss"), "")
		WantCode(t, h.reads(h.with(stolen), "lab:boss"), api.CodeUnauthenticated)
	})
}

func TestTaskTokenNeverReturnsWithItsSubmittersName(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		ctx, w := t.Context(), api.WriteMeta{}
		holder := func(issued *api.IssuedToken, err error) *rest.Client {
			t.Helper()
			WantCode(t, err, "")
			return h.with(issued.Secret)
		}
		inBrowser := func(c *rest.Client) *rest.Client {
			return holder(holder(c.CreateCode(ctx, api.CodeRequest{}, w)).SignIn(ctx, w))
		}
		service := func() *rest.Client { return h.WithRole(api.RoleCI, "lab") }
		revoke := func() {
			_, err := h.Up().RevokeTokens(ctx, "with-ci", w)
			WantCode(t, err, "")
		}
		person := func() *rest.Client {
			r := api.TokenRequest{Name: "ada", Role: api.RoleDeveloper, Namespace: "lab"}
			return holder(holder(h.Up().InviteUser(ctx, r, w)).Login(ctx, w))
		}
		remove := func() {
			_, err := h.Up().RevokeRoles(ctx, api.RevokeRequest{Who: "ada"}, w)
			WantCode(t, err, "")
		}
		for job, c := range map[string]struct {
			issue func() *rest.Client
			end   func()
		}{
			"lab:service":         {service, revoke},
			"lab:service-browser": {func() *rest.Client { return inBrowser(service()) }, revoke},
			"lab:person":          {person, remove},
			"lab:person-browser":  {func() *rest.Client { return inBrowser(person()) }, remove},
		} {
			t.Log(job)
			WantCode(t, h.run(c.issue(), job, ciBlock), "")
			WantCode(t, h.reads(h.with(h.secretOf(job)), job), "")
			c.end()
			successor := c.issue()
			WantWords(t, h.reads(h.with(h.secretOfRunning(job)), job), "has lost its role")
			WantCode(t, h.run(successor, job, ciBlock), "")
			WantCode(t, h.reads(h.with(h.secretOf(job)), job), "")
			c.end()
		}
	})
}

func TestTaskTokenFollowsItsSubmittersRoles(t *testing.T) {
	tier.Slow(t)
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		ctx, w := t.Context(), api.WriteMeta{}
		token, err := h.Up().CreateToken(ctx, api.TokenRequest{Name: "ci", Role: api.RoleCI, For: time.Hour}, w)
		WantCode(t, err, "")
		WantCode(t, h.run(h.with(token.Secret), "lab:boss", ciBlock), "")
		_, err = h.Up().GrantRole(ctx, api.GrantRequest{Who: "token:ci", Role: api.RoleDeveloper}, w)
		WantCode(t, err, "")
		_, err = h.Up().RevokeRoles(ctx, api.RevokeRequest{Who: "token:ci", Role: api.RoleCI}, w)
		WantCode(t, err, "")
		WantCode(t, h.reads(h.with(h.secretOf("lab:boss")), "lab:boss"), "")

		time.Sleep(time.Hour) // The token expires, but its second role doesn't.
		WantWords(t, h.reads(h.with(h.secretOfRunning("lab:boss")), "lab:boss"), "has lost its role")
	})
}

func TestTaskTokenStaysInItsPreview(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		_, err := h.Up().SetQuota(t.Context(), "review",
			api.Quota{Previews: new(int64(3)), PreviewDomain: "pr.example.com"}, api.WriteMeta{})
		WantCode(t, err, "")
		WantCode(t, h.run(h.WithRole(api.RoleCI, "review"), "review--a:boss", ciBlock), "")
		task := h.with(h.secretOf("review--a:boss"))
		previews := func() any { return h.server.Server().Replica.Snapshot().Previews() }
		before := fmt.Sprint(previews())
		WantCode(t, h.run(task, "review--a:plain", ""), "")
		if after := fmt.Sprint(previews()); after != before {
			t.Errorf("the task has changed its preview from %s to %s", before, after)
		}
		WantCode(t, h.run(task, "review--b:plain", ""), api.CodeForbidden)
	})
}

func TestTaskTokenCannotPreventItsEnd(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		const reverts = "\nupdate { auto_revert = true }"
		WantCode(t, h.run(h.Up(), "lab:boss", ciBlock+reverts), "")
		WantCode(t, h.run(h.Up(), "lab:friend", ciBlock), "")
		task, friend := h.with(h.secretOf("lab:boss")), h.with(h.secretOf("lab:friend"))
		WantCode(t, h.run(h.Up(), "lab:boss", reverts), "")
		WantCode(t, h.reads(task, "lab:boss"), api.CodeUnauthenticated)
		_, err := friend.ChangeDeployment(t.Context(), "lab:boss", api.DeploymentAction{Action: api.DeploymentFail},
			api.WriteMeta{})
		WantCode(t, err, api.CodeForbidden)
		WantCode(t, h.run(friend, "lab:boss", `config { start_error = "broken" }`+reverts), api.CodeForbidden)
	})
}

func TestTaskTokenEndsWithTheRoot(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		works := func(secret string, want bool) {
			t.Helper()
			job, _, _ := h.Up().Job(t.Context(), "lab:boss", api.Query{})
			err, p := h.reads(h.with(secret), "lab:boss"), job.Summary.WorkProblem
			if (err == nil) != want || (p == nil) != want {
				t.Errorf("the token gets %v, and the job's problem is %v", err, p)
			}
		}
		WantCode(t, h.run(h.Up(), "lab:boss", ciBlock), "")
		old := h.secretOf("lab:boss")
		works(old, true)
		_, err := h.Up().RotateRoot(t.Context(), api.WriteMeta{})
		WantCode(t, err, "")
		time.Sleep(time.Minute)
		works(old, false)
		_, err = h.Up().RestartJob(t.Context(), "lab:boss", api.RestartRequest{}, api.WriteMeta{})
		WantCode(t, err, "")
		works(h.secretOf("lab:boss"), true)
	})
}

func TestRevokedSubmitterOfBatchWork(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		const once = "type = \"batch\"\nconfig { run_for = \"1s\" }\n" + ciBlock
		ctx, leaver := t.Context(), h.WithRole(api.RoleCI, "lab")
		WantCode(t, h.run(leaver, "lab:once", once), "")
		WantCode(t, h.Up().Wait(ctx, api.RegisteredJob{Name: "lab:once"}), "")
		WantCode(t, h.run(h.Up(), "lab:piece", "type = \"batch\"\nparameterized {}\n"+ciBlock), "")
		out, err := leaver.DispatchJob(ctx, "lab:piece", api.DispatchRequest{}, api.WriteMeta{})
		WantCode(t, err, "")
		run := h.with(h.secretOfRunning(out.Jobs[0].Name))
		WantCode(t, h.reads(run, "lab:piece"), "")

		_, err = h.Up().RevokeTokens(ctx, "with-ci", api.WriteMeta{})
		WantCode(t, err, "")
		run = h.with(h.secretOfRunning(out.Jobs[0].Name))
		WantCode(t, h.reads(run, "lab:piece"), api.CodeForbidden)
		WantCode(t, h.run(h.Up(), "lab:once", once), "")
		time.Sleep(time.Minute)
		if job, _, _ := h.Up().Job(ctx, "lab:once", api.Query{}); len(job.Allocations) != 1 {
			t.Errorf("the work was done %d times", len(job.Allocations))
		}
	})
}

func TestRemovalReplacesTaskTokens(t *testing.T) {
	withTokenHolders(t, func(t *testing.T, h *tokenHolders) {
		ctx, w := t.Context(), api.WriteMeta{}
		h.Servers[0].Configure(api.Settings{OIDC: providersAt(issuerURL)})
		WantCode(t, h.run(h.Up(), "lab:boss", ciBlock), "")
		const alice = "work:alice@example.com"
		for _, c := range []struct {
			grant   api.GrantRequest
			removed string
			want    api.Code
		}{
			{api.GrantRequest{Who: "ada", Role: api.RoleViewer}, "ada", ""},
			{api.GrantRequest{Who: "ada", Role: api.RoleDeveloper, Namespace: "shop"}, "ada", ""},
			{api.GrantRequest{Who: "ada", Role: api.RoleDeveloper, Namespace: "lab"}, "ada", api.CodeTokenReplaced},
			{api.GrantRequest{Who: "ada", Role: api.RoleOperator, Namespace: "shop"}, "ada", api.CodeTokenReplaced},
			{api.GrantRequest{Who: "ada", Role: api.RoleCI, For: time.Second}, "ada", api.CodeTokenReplaced},
			{api.GrantRequest{Who: "work:groups=shop", Role: api.RoleDeveloper, Namespace: "shop"}, alice, ""},
			{api.GrantRequest{Who: "work:bob@example.com", Role: api.RoleAdmin}, alice, ""},
			{api.GrantRequest{Who: "work:groups=dev", Role: api.RoleDeveloper}, alice, api.CodeTokenReplaced},
		} {
			_, err := h.Up().GrantRole(ctx, c.grant, w)
			WantCode(t, err, "")
			copied := h.with(h.secretOf("lab:boss"))
			time.Sleep(2 * time.Second)
			out, err := h.Up().RevokeRoles(ctx, api.RevokeRequest{Who: c.removed}, w)
			WantCode(t, err, "")
			err = h.reads(copied, "lab:boss")
			if api.CodeOf(err) != c.want || (len(out.NewTaskTokens) == 0) != (err == nil) {
				t.Errorf("%+v: the copy gets %v, and the answer names %v", c.grant, err, out.NewTaskTokens)
			}
		}

		copied := h.with(h.secretOf("lab:boss"))
		login := h.with(h.issued(h.with(h.userInvitation("eve")).Login(ctx, w)))
		WantCode(t, login.Logout(ctx, w), "")
		WantCode(t, h.reads(copied, "lab:boss"), "")
		h.issued(h.with(h.userInvitation("eve")).Login(ctx, w))
		for _, remove := range []func(){func() { h.revokeTokens("eve") }, func() { h.revokeTokens(alice) },
			func() { h.Servers[0].Configure(api.Settings{OIDC: providersAt(otherIssuerURL)}) }} {
			copied = h.with(h.secretOf("lab:boss"))
			remove()
			WantCode(t, h.reads(copied, "lab:boss"), api.CodeTokenReplaced)
		}
	})
}

func TestRunningTaskGetsItsNewToken(t *testing.T) {
	withBatchOperator(t, 1, func(o *batchOperator) {
		t, h := o.t, &tokenHolders{Cluster: o.Cluster}
		o.work.mu.Lock()
		o.work.limits["boss"] = 1
		o.work.mu.Unlock()
		WantCode(t, h.run(o.Up(), "boss", ciBlock), "")
		o.Runs("boss", 1, time.Minute)
		starts := func() []attempt { return o.work.find(func(a *attempt) bool { return a.job == "boss" }) }
		inFile := func() *rest.Client {
			token, _ := os.ReadFile(starts()[0].tokenFile)
			return h.with(string(token))
		}
		for range 2 {
			copied, waiting := inFile(), make(chan error, 1)
			go func() {
				_, _, err := copied.JobResults(t.Context(), "piece", api.Query{Index: 1})
				waiting <- err
			}()
			o.serviceToken("leaver", time.Hour)
			time.Sleep(5 * time.Second)
			o.revokeTokens("leaver")
			time.Sleep(1500 * time.Millisecond)
			if len(waiting) == 0 || !rest.Retryable(<-waiting, true) {
				t.Error("a query outlasts the token, or would not be repeated")
			}
			WantCode(t, h.reads(inFile(), "boss"), api.CodeTokenReplaced) // No open shell has seen the new one.
			time.Sleep(2 * time.Second)
			WantCode(t, h.reads(inFile(), "boss"), "")
			WantCode(t, h.reads(copied, "boss"), api.CodeTokenReplaced)
		}
		if all := starts(); len(all) != 1 || !all[0].running() {
			t.Errorf("the task was stopped, and has started %d times", len(all))
		}
	})
}
