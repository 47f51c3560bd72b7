package agent

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
)

func TestClockWarning(t *testing.T) {
	key := seal.NewKey()
	trust, trustErr := identity.WithNewRoot(model.Trust{}, key, time.Now())
	root, rootErr := identity.OpenRoot(&trust, key)
	c, err := identity.New(api.RoleClient, "n1")
	if err := errors.Join(trustErr, rootErr, err); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	a := &Agent{connector: &Connector{Credentials: c}, logger: hclog.New(&hclog.LoggerOptions{Output: &log})}
	for _, step := range []struct {
		behind   time.Duration
		warnings int
	}{{-time.Hour, 0}, {59 * time.Minute, 0}, {time.Since(time.Unix(0, 0)), 1}, {0, 0}, {2 * time.Hour, 1}} {
		chain, err := root.Issue(c.Self().Subject, c.Self().PublicKey, time.Now().Add(step.behind))
		if err := errors.Join(err, c.Install(&model.MemberCredentials{Chain: chain})); err != nil {
			t.Fatal(err)
		}
		log.Reset()
		a.checkClock()
		a.checkClock()
		if got := strings.Count(log.String(), "clock is behind"); got != step.warnings {
			t.Errorf("%s behind: got %d warnings, want %d", step.behind, got, step.warnings)
		}
	}
}
