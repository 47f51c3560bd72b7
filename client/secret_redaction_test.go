package client

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/check"
)

func TestCheckOutputIsRedacted(t *testing.T) {
	for _, value := range []string{"hunter2", "two  spaces", "first line\nsecond line", strings.Repeat("long", 500)} {
		inWorld(t, func(t *testing.T, w *world) {
			j := job(nil)
			j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db")}
			j.Tasks[0].Checks = []api.Check{{Name: "db", Type: api.CheckExec, Command: []string{"login"},
				Interval: time.Second, Timeout: time.Second}}
			j.Canonicalize()
			w.tune = func(c *Config) {
				c.Connect = func(ctx context.Context, addr string, h Hello) (Conn, error) {
					conn, err := w.s.connect(ctx, addr, h)
					return secretConn{conn, func() (*api.SecretAnswer, error) {
						return &api.SecretAnswer{Inputs: map[string]api.Inputs{"": j.Tasks[0].Inputs()},
							Values: map[string][]byte{"db": []byte(value), "prefix": []byte("hunter")}}, nil
					}}, err
				}
			}
			w.alter = func(c *Client) {
				c.probe = func(ctx context.Context, spec *api.Check, target check.Target) string {
					target.Exec = func(_ context.Context, _ []string, out io.Writer) (int, error) {
						_, err := io.WriteString(out, "wrong password "+value)
						return 1, err
					}
					return check.New().Probe(ctx, spec, target)
				}
			}
			w.up()
			id := w.s.place(w.c.id, j, 0)
			w.after(30 * time.Second)
			if got := wording.Reason(w.s.status(id).Message); !strings.HasSuffix(got, "wrong password <sensitive>") {
				t.Errorf("%.20q: the status is %q", value, got)
			}
		})
	}
}
