package console

import (
	"context"
	"testing"

	"cube/api"
	"cube/client/driver"
)

func TestExecSessionsAreShared(t *testing.T) {
	var s Service
	t.Cleanup(func() {
		s.Wait()
		if s.Active() {
			t.Error("closed sessions still count")
		}
	})
	open := func(namespace api.Root) (opened int) {
		for range maxExecs + 1 {
			session, err := s.serveExec(t.Context(), namespace, &api.ExecRequest{},
				func(ctx context.Context, _ *driver.ExecRequest) (int, error) {
					<-ctx.Done()
					return 0, nil
				})
			if err == nil {
				opened++
				t.Cleanup(func() { session.Close() })
			}
		}
		return opened
	}
	if blog, shop := open("blog"), open("shop"); blog != maxExecs || shop != maxExecs/8 {
		t.Errorf("the first namespace opened %d sessions, and the second %d", blog, shop)
	}
}
