package inputs

import (
	"errors"
	"strings"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/client/launch"
	"cube/internal/lib/rpc"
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
