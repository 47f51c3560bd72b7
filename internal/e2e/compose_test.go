//go:build integration && compose

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
)

// These scripts define the commands that the scripts in testdata/compose use.
const (
	underEither = `retry() { for _ in $(seq 600); do "$@" 2>/dev/null && return; sleep 0.2; done; "$@"; }
	`
	underCompose = `up() { "$COMPOSE" up -d >&2; }
		inside() { "$COMPOSE" exec -T "$1" sh -c "$2"; }
		trap '"$COMPOSE" --profile "*" down -v >&2' EXIT
	`
	underCube = `up() { "$CUBE" run >&2; }
		inside() { "$CUBE" task exec "${PWD##*/}/${1//_/-}" -- sh -c "$2"; }
	`
	importBusybox = `mkdir bin tmp; chmod 755 .; chmod 1777 tmp
		cp "$(command -v busybox)" bin; bin/busybox --install bin
		for library in $(ldd bin/busybox | grep -o '/[^ ]*'); do cp --parents "$library" .; done
		tar -c . | docker import - cube/busybox:1`
)

// TestSameAsCompose runs each project's script under Docker Compose and under Cube. The programs must see the same.
func TestSameAsCompose(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	const address = "127.0.146.1"
	newAlone(t, address)
	compose, _ := filepath.Abs("../../.ci/compose")
	sh := func(t *testing.T, dir, script string) string {
		var log strings.Builder
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
		cmd.Dir = dir
		cmd.Stderr = &log
		cmd.Env = append(cmd.Environ(), "COMPOSE="+compose, "CUBE="+binary, "CUBE_ADDR="+address+":5555")
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v\n%s\n%s", err, out, &log)
		}
		return string(out)
	}
	sh(t, t.TempDir(), importBusybox)
	for _, name := range []string{"process", "network", "life", "again"} {
		project, err := txtar.ParseFile("testdata/compose/" + name + ".txtar")
		if err != nil {
			t.Fatal(err)
		}
		for _, system := range [][2]string{{"Compose", underCompose}, {"Cube", underCube}} {
			t.Run(name+"/"+system[0], func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), name)
				if err := txtar.Write(project, dir); err != nil {
					t.Fatal(err)
				}
				got := sh(t, dir, underEither+system[1]+string(project.Comment))
				if diff := cmp.Diff(string(project.Files[0].Data), got); diff != "" {
					t.Errorf("(-want +got)\n%s", diff)
				}
			})
		}
	}
}
