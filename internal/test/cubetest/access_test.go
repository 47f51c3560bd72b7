package cubetest

import (
	"fmt"
	"io"
	"testing"
	"time"

	"cube/api"
	"cube/api/attach"
	"cube/internal/test/memnet"
)

// TestAttackStreamAfterRevocation opens every kind of stream as a local user on each server, and then revokes the
// grant.
func TestAttackStreamAfterRevocation(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		c.Submit(two)
		id := c.Runs("web", 2, 10*time.Second)[0].ID
		ctx, who := t.Context(), fmt.Sprint("unix:", UserUID)
		for i, s := range c.Servers {
			grant := api.GrantRequest{Who: who, Role: api.RoleDeveloper, Namespace: api.DefaultNamespace}
			if i == 0 {
				grant.For = 10 * time.Second
			}
			if _, err := s.API().GrantRole(ctx, grant, api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
			if _, err := c.Servers[(i+1)%3].UserAPI().Download(ctx,
				"/v1/metrics"); api.CodeOf(err) != api.CodeForbidden {
				t.Errorf("the same UID on another server: %v", err)
			}
			user := s.UserAPI()
			if _, err := user.Download(ctx, "/debug/pprof/heap"); api.CodeOf(err) != api.CodeForbidden {
				t.Errorf("profile: %v", err)
			}
			logs, err := user.Logs(ctx, id, api.LogRequest{Follow: true})
			if err != nil {
				t.Fatal(err)
			}
			defer logs.Close()
			conn, err := user.Exec(ctx, id, api.ExecRequest{Command: []string{"cat"}, Stdin: true})
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 4)
			go func() { _, err := io.ReadAll(logs); ended <- err }()
			go func() { _, err := (&attach.Client{}).Run(ctx, conn); ended <- err }()
			go func() { _, _, err := user.ListJobs(ctx, api.Query{Index: 1 << 40}); ended <- err }()
			go func() {
				ended <- user.Events(ctx, api.EventRequest{Follow: true}, func(api.EventBatch) error { return nil })
			}()
			time.Sleep(time.Second)
			other := api.GrantRequest{Who: "alice", Role: api.RoleViewer}
			if _, err := s.API().GrantRole(ctx, other, api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * time.Second)
			if len(ended) > 0 {
				t.Fatalf("%s: a stream ended early: %v", s.Name, <-ended)
			}
			if grant.For == 0 {
				if _, err := s.API().RevokeRoles(ctx, api.RevokeRequest{Who: who}, api.WriteMeta{}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(5 * time.Second)
			if len(ended) != cap(ended) {
				t.Fatalf("%s: only %d streams have ended", s.Name, len(ended))
			}
			for range cap(ended) {
				if <-ended == nil {
					t.Errorf("%s: a stream ended without an error", s.Name)
				}
			}
		}
	})
}
