package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/internal/protocol/identity"
)

func TestProjectGetsNoCopyOfTheToken(t *testing.T) {
	pin := strings.Repeat("a", 26)
	own, other := identity.NewToken(pin), identity.NewToken(pin)
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(own+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, env := range []map[string]string{{"CUBE_TOKEN": own + "\n"}, {"CUBE_TOKEN_FILE": file}} {
		m := &Meta{Getenv: func(name string) string { return env[name] }}
		for value, want := range map[string]bool{own: true, "Bearer " + own: true, other: false, "": false} {
			if got := m.SignsInWith("COPY", value); got != want {
				t.Errorf("%q with %q: got %v", value, env, got)
			}
		}
	}
}
