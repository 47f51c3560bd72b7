package rest

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"cube/api"
)

// lossyTransport loses the first response to each write.
type lossyTransport struct {
	next http.RoundTripper
	seen map[string]bool
}

func (l lossyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.next.RoundTrip(r)
	if id := r.Header.Get(HeaderRequestID); err == nil && id != "" && !l.seen[id] {
		l.seen[id] = true
		resp.Body.Close()
		return nil, io.ErrUnexpectedEOF
	}
	return resp, err
}

func lossyClient() *Client {
	c := must(FromEnvironment())
	c.http.Transport = lossyTransport{c.http.Transport, map[string]bool{}}
	return c
}

func TestLostAnswersAboutAJob(t *testing.T) {
	t.Parallel()
	ctx, c, w := t.Context(), lossyClient(), api.WriteMeta{}
	changed := func(r api.RegisteredJob, version uint64) {
		t.Helper()
		if r.Version != version {
			t.Fatalf("got %+v, want version %d", r, version)
		}
		wantWait(t, c, r, nil, "")
	}
	changed(submit(t, c, script("lossy", "exec sleep 600")), 1)
	must(c.StopAllocation(ctx, status(t, c, "lossy").Allocations[0].ID, api.StopRequest{}, w))
	changed(must(c.RestartJob(ctx, "lossy", api.RestartRequest{}, w)).Jobs[0], 2)
	job := script("lossy", "exec sleep 601")
	job.Tasks[0].Update.Canary = 1
	canary := submit(t, c, job)
	wantWait(t, c, canary, ErrHeld, "")
	must(c.ChangeDeployment(ctx, "lossy", api.DeploymentAction{Action: api.DeploymentPromote}, w))
	changed(canary, 3)
	changed(must(c.RevertJob(ctx, "lossy", api.RevertRequest{}, w)).Jobs[0], 4)
	must(c.TagVersion(ctx, "lossy", api.TagRequest{Version: api.VersionCurrent, Tag: "good"}, w))
	wantWait(t, c, must(c.ScaleJob(ctx, "lossy", api.ScaleRequest{Count: 0}, w)).Jobs[0], nil, "")
	must(c.StopJob(ctx, "lossy", api.StopRequest{}, w))
}

func TestLostAnswersAboutOtherThings(t *testing.T) {
	t.Parallel()
	ctx, c, w := t.Context(), lossyClient(), api.WriteMeta{}
	job := script("once", "true")
	job.Type = api.JobBatch
	job.Parameterized = &api.Parameterized{}
	submit(t, c, job)
	must(c.DispatchJob(ctx, "once", api.DispatchRequest{}, w))
	if jobs, _, err := c.ListJobs(ctx, api.Query{Prefix: "once"}); len(jobs) != 2 {
		t.Errorf("got %d jobs and %v, want the parent and one run", len(jobs), err)
	}
	must(c.SetSecret(ctx, "key", []byte("first value"), w))
	must(c.SetSecrets(ctx, api.SecretBatch{Values: map[string][]byte{"key": []byte("second value")}}, w))
	if err := c.DeleteSecret(ctx, "key", w); err != nil {
		t.Error(err)
	}
	_, err := c.InviteUser(ctx, api.TokenRequest{Name: "ann", Role: "viewer"}, w)
	if api.CodeOf(err) != api.CodeUnknown {
		t.Errorf("a write that is not repeatable: %v", err)
	}
}

func TestWhoRetries(t *testing.T) {
	for _, test := range []struct{ retries, reached, want bool }{
		{retries: true, reached: true, want: true}, {retries: true}, {reached: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var attempts atomic.Int32
			c := pipeClient(func(conn net.Conn) {
				attempts.Add(1)
				conn.Close()
			})
			c.retries = test.retries
			c.reached.Store(test.reached)
			_, err := c.Leader(t.Context())
			if n := attempts.Load(); api.CodeOf(err) != api.CodeUnavailable || n > 1 != test.want {
				t.Errorf("%+v: %v after %d attempts", test, err, n)
			}
		})
	}
}
