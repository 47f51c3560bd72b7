package submit

import (
	"os/exec"
	"testing"

	"cube/command/cli"
)

func TestClonesAgreeOnADirectorysName(t *testing.T) {
	s := &cli.Session{Meta: &cli.Meta{Getenv: func(string) string {
		return ""
	}, Environ: func() []string { return nil }}}
	for _, origin := range []string{"git@git.test:acme/shop.git", "https://ci:token@git.test/acme/shop",
		"ssh://git@git.test:2222/acme/shop.git"} {
		clone := exec.Command("sh", "-ec", "git init -q; mkdir deploy; git remote add origin "+origin)
		clone.Dir = t.TempDir()
		if out, err := clone.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		if got := originOf(t.Context(), s, clone.Dir+"/deploy").name(); got != "acme/shop/deploy" {
			t.Errorf("%s: got %q", origin, got)
		}
	}
}
