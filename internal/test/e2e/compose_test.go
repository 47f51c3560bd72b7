//go:build integration && compose

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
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
		service() { "$COMPOSE" "$@" >&2; }
		once() { "$COMPOSE" run --rm -T "$@"; }
		down() { "$COMPOSE" down >&2; }
		trap '"$COMPOSE" --profile "*" down -v >&2' EXIT
	`
	// If a run refuses an edit, up follows its advice.
	underCube = `cube() { "$CUBE" "$@"; }
		up() {
			out=$(cube run 2>&1) && return
			echo "$out" >&2
			eval "$(sed -n 's/.*go on as below: //p' <<<"$out")" >&2
			cube run $(grep -o -e '-accept-loss .*/edit' <<<"$out") >&2
		}
		inside() { cube exec "$1" sh -c "$2" </dev/null; }
		service() { cube "$@" >&2; }
		once() { cube exec -fresh -write "$@" </dev/null; }
		down() { cube stop -yes >&2; }
	`
	// Seen from another machine, only the node has Docker.
	fromElsewhere = `cube() { DOCKER_HOST=unix:///nonexistent "$CUBE" "$@"; }
	`
)

// withCompose starts an agent, and returns a function that runs a script and returns its output.
func withCompose(t *testing.T) func(t *testing.T, dir, script string) string {
	const address = "127.0.146.1"
	newAlone(t, address)
	compose, _ := filepath.Abs("../../../.ci/compose")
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
	return sh
}

// writeProject unpacks a project into a directory of the given name, and returns that and the archive.
func writeProject(t *testing.T, file, name string) (string, *txtar.Archive) {
	project, err := txtar.ParseFile("testdata/compose/" + file + ".txtar")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), name)
	if err := txtar.Write(project, dir); err != nil {
		t.Fatal(err)
	}
	return dir, project
}

// TestSameAsCompose runs each project's script under Docker Compose and under Cube. The programs must see the same.
func TestSameAsCompose(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	sh := withCompose(t)
	for _, name := range []string{"process", "variables", "network", "life", "again"} {
		for _, system := range [][2]string{{"Compose", underCompose}, {"Cube", underCube}} {
			t.Run(name+"/"+system[0], func(t *testing.T) {
				dir, project := writeProject(t, name, name)
				got := sh(t, dir, underEither+system[1]+string(project.Comment))
				if diff := cmp.Diff(string(project.Files[0].Data), got); diff != "" {
					t.Errorf("(-want +got)\n%s", diff)
				}
			})
		}
	}
}

var composeSeed = flag.Uint64("compose.seed", 1, "the first of the random sequences that are compared with Compose")

// randomSteps returns a script with every kind of step in a random order, and some twice. After most of them, it
// deploys the project and prints what the program sees.
func randomSteps(seed uint64) string {
	kinds := []string{
		"echo N >settings/conf", "echo N >settings/fileN", "echo VALUE=N >.env", "echo N >data/notes", "rebuild N",
		"up; inside app 'echo N >>/data/rows'", "up; once app sh -c 'echo N $VIA >>/state/log'",
		"service stop app", "up; service restart app", "down",
	}
	random := rand.New(rand.NewPCG(seed, 0))
	steps := slices.Clone(kinds)
	for range 4 {
		steps = append(steps, kinds[random.IntN(len(kinds))])
	}
	random.Shuffle(len(steps), func(i, k int) { steps[i], steps[k] = steps[k], steps[i] })
	script := "rebuild 0; up\n"
	for i, step := range steps {
		step = strings.ReplaceAll(step, "N", strconv.Itoa(i+1))
		if strings.Contains(step, "data/notes") { // The advice for an edit needs a running service.
			step = "up; " + step + "; up"
		}
		script += step + "\n"
		if random.IntN(3) > 0 || i == len(steps)-1 {
			script += fmt.Sprintf("up; echo after step %d; look\n", i+1)
		}
	}
	return script
}

func TestSequencesAreTheSameAsUnderCompose(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	sh := withCompose(t)
	for i, place := range []string{"", fromElsewhere} {
		seed := *composeSeed + uint64(i)
		var seen []string
		for _, system := range []string{underCompose, underCube + place} {
			dir, project := writeProject(t, "sequence", fmt.Sprint("sequence", i))
			seen = append(seen, sh(t, dir, underEither+system+string(project.Comment)+randomSteps(seed)))
		}
		if diff := cmp.Diff(seen[0], seen[1]); diff != "" || !strings.Contains(seen[0], "started") {
			t.Errorf("seed %d (-Compose +Cube)\n%s\n%s", seed, diff, randomSteps(seed))
		}
	}
}

// TestWayBackToCompose moves a project to Cube, and follows the manual back.
func TestWayBackToCompose(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	sh := withCompose(t)
	manual, err := os.ReadFile("../../../website/docs/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	script := "back() {\n"
	for _, block := range regexp.MustCompile("(?s)```sh back\n(.*?)```").FindAllSubmatch(manual, -1) {
		script += strings.ReplaceAll(string(block[1]), "docker compose", `"$COMPOSE"`)
	}
	dir, project := writeProject(t, "back", "back")
	got := sh(t, dir, underEither+underCube+script+"}\n"+string(project.Comment))
	if diff := cmp.Diff(string(project.Files[0].Data), got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestProjectsAreClosedToEachOther(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	sh := withCompose(t)
	dir, project := writeProject(t, "closed", "closed")
	got := sh(t, dir, underEither+underCube+string(project.Comment))
	if diff := cmp.Diff(string(project.Files[0].Data), got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestBuildGetsTheBaseOfThisRun(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	sh := withCompose(t)
	dir, project := writeProject(t, "base", "base")
	got := sh(t, dir, underEither+underCube+string(project.Comment))
	if diff := cmp.Diff(string(project.Files[0].Data), got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}
