package command

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
)

const mayBeApplied = "Interrupted\nThe change may have been applied"

// interruptedRequest presses Ctrl-C as soon as a request has been sent.
type interruptedRequest struct{ *terminal }

func (p interruptedRequest) RoundTrip(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).WroteHeaders()
	p.interrupt()
	return nil, r.Context().Err()
}

func TestInterruptedWriteMayHaveBeenApplied(t *testing.T) {
	for line, writes := range map[string]bool{"run -": true, "task revert web": false} {
		p := newTerminal(t, nil)
		p.meta.Connect = func(string) (api.Cluster, error) {
			return rest.NewTransportClient(interruptedRequest{p}), nil
		}
		p.stdin.WriteString(`task "web" { image = "web:1" }`)
		Run(p.meta, strings.Fields(line))
		p.complains("Interrupted")
		if got := p.stderr.String(); strings.Contains(got, mayBeApplied) != writes {
			t.Errorf("%s printed %q", line, got)
		}
	}
}

func TestInterruptedRetryRemembersAnEarlierAttempt(t *testing.T) {
	for first, want := range map[api.Code]bool{api.CodeUnknown: true, api.CodeNoLeader: false} {
		// Ctrl-C comes in the pause after the first attempt, or during the second one.
		for _, after := range []time.Duration{time.Nanosecond, 10 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				p := newTerminal(t, nil)
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(after, cancel)
				attempts := 0
				_, err := cli.Write(ctx, p.session(), func(context.Context, api.WriteMeta) (any, error) {
					attempts++
					if attempts == 1 {
						return nil, api.Errorf(first, "the leader is gone")
					}
					<-ctx.Done()
					return nil, ctx.Err()
				})
				p.session().Report(err)
				if got := p.stderr.String(); strings.Contains(got, mayBeApplied) != want {
					t.Errorf("%s, and Ctrl-C after %s: got %q", first, after, got)
				}
			})
		}
	}
}
