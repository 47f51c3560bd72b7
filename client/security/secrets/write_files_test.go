package secrets

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"cube/api"
	"cube/client/core/launch"
	"cube/client/driver"
	"cube/internal/protocol/rpc"
)

func TestRenderSecrets(t *testing.T) {
	r := &renderer{variables: func(string) (string, bool) { return "", false }, secrets: map[string][]byte{
		"nested": []byte(`${secret("binary")}`), "binary": []byte("hunter2\x00"),
	}}
	for text, want := range map[string]string{
		`a${secret("nested")}${HOME}`: `a${secret("binary")}${HOME}`,
		`"${secret(\"nested\")}"`:     `"${secret(\"binary\")}"`,
	} {
		if got, err := r.renderEnv("A", text, false); got != want {
			t.Errorf("%s became %s, want %s (%v)", text, got, want, err)
		}
	}
	for _, text := range []string{`${secret("binary")}`, `${meta.hunter2}`} {
		if _, err := r.renderEnv("A", text, true); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestStartErrorsAreRedacted(t *testing.T) {
	s := &source{}
	s.secrets.Store(&cachedSecrets{SecretAnswer: &rpc.SecretAnswer{Values: map[string][]byte{"a": []byte("hunter2")}}})
	var got *driver.StartError
	if err := s.RedactError(launch.PermanentFailure(errors.New("not in hunter2"))); !errors.As(err, &got) ||
		!got.Permanent ||
		err.Error() != "not in <sensitive>" {
		t.Errorf("got %#v", err)
	}
}

func TestAttackHugeTemplate(t *testing.T) {
	n := &api.Node{Meta: map[string]string{"rack": strings.Repeat("x", 4096)}}
	r := &renderer{variables: n.Attribute}
	_, err := r.render("template", strings.Repeat("${meta.rack}", 10_000), false)
	if !errors.Is(err, launch.ErrRenderedTooLarge) || r.size > launch.MaxRendered+4096 {
		t.Errorf("%v after %d bytes", err, r.size)
	}
}

func TestRenderingsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Config{})
		rendering, finish := make(chan struct{}, 4), make(chan struct{})
		defer close(finish)
		newRendered := func() *rendered {
			return &rendered{inputs: api.Inputs{Templates: []api.Template{{Data: "${node.name}"}}},
				values: renderer{variables: func(string) (string, bool) {
					rendering <- struct{}{}
					<-finish
					return "", false // Fail, so that no file is written.
				}}}
		}
		for range 2 {
			s := &source{turn: m.turn}
			go s.renderForStart(t.Context(), newRendered())
			go s.update(t.Context(), newRendered())
		}
		synctest.Wait()
		if len(rendering) != 1 {
			t.Errorf("%d renderings run at once", len(rendering))
		}
	})
}

func TestHugeEnvironment(t *testing.T) {
	out := &rendered{inputs: api.Inputs{Env: map[string]string{"A": strings.Repeat(`${secret("a")}`, 20)}},
		values: renderer{secrets: map[string][]byte{"a": []byte(strings.Repeat("x", 60_000))}}}
	if _, err := out.environment(); err == nil || !strings.Contains(err.Error(), "exceeds 1 MiB") {
		t.Errorf("got %v", err)
	}
}
