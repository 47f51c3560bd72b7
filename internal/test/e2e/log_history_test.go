//go:build integration && long

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

func printerTask(name string, lines int, more string) string {
	return fmt.Sprintf("task %q {\n image = %q\n args = [\"-listen\", \"none\", \"-lines\", \"%d\"]\n%s\n}\n", name,
		helloimage.Tag, lines, more)
}

func numberedLines(name string, lines int) string {
	var text strings.Builder
	for i := range lines {
		fmt.Fprintf(&text, "%s[0] | out %d\n", name, i+1)
	}
	return text.String()
}

func (f *fleet) hasLogged(job, want string) {
	f.t.Helper()
	if got := f.does("logs", job, "-grep", "^out"); got != want {
		f.t.Errorf("%s: got %d lines, want %d. The end:\n%s", job, strings.Count(got, "\n"), strings.Count(want, "\n"),
			got[max(0, len(got)-500):])
	}
}

func TestLogHistory(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.72")
	f.logsSurviveKillDuringCopy()
	f.logsSurviveDeployments()
	f.logsSurviveManyRuns()

	f.does("run", write(t, "rotating.hcl", printerTask("rotating", 30_000, `config { log_max_size = "16KiB" }`)))
	f.comesToSay(generous, "was rotated, so its lines", "logs", "rotating", "-grep", "^out 1$")

	f.does("stop", "-purge", "rotating")
	f.does("stop", "-purge", "web")
	f.does("stop", "-purge", "tick")
	f.does("stop", "-purge", "big")
	waittest.Eventually(t, "the purged jobs' logs are deleted", 3*time.Minute, func() error {
		if left := append(f.clientFiles("logs/*"), f.clientFiles("alloc/*/kept-*")...); len(left) > 0 {
			return fmt.Errorf("found %q", left)
		}
		return nil
	})
}

func (f *fleet) clientFiles(pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(f.servers[0].dir, "client", pattern))
	return files
}

func (f *fleet) logsSurviveDeployments() {
	want := ""
	for _, lines := range []int{20_000, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10} {
		started := time.Now().Format(time.RFC3339Nano)
		f.does("run", write(f.t, "web.hcl", printerTask("web", lines, `update { min_healthy_time = "1s" }`)))
		f.comesToSay(generous, fmt.Sprintf("out %d\n", lines), "logs", "web", "-since", started)
		want += numberedLines("web", lines)
		f.hasLogged("web", want)
	}
}

func (f *fleet) logsSurviveManyRuns() {
	f.does("run", write(f.t, "tick.hcl", strings.Replace(
		printerTask("tick", 1, "type = \"batch\"\n periodic { crons = [\"@yearly\"] }"),
		`"-listen"`, `"-exit-after", "0s", "-listen"`, 1)))
	f.does("task", "dispatch", "tick")
	first := f.does("logs", "tick", "-grep", "out 1", "-timestamps")
	for range 49 {
		f.does("task", "dispatch", "tick")
	}
	all := f.does("logs", "tick", "-grep", "out 1", "-timestamps")
	if first == "" || !strings.HasPrefix(all, first) || strings.Count(all, "\n") != 50 {
		f.t.Errorf("the first run has printed %q, and all runs:\n%s", first, all)
	}
}

func (f *fleet) logsSurviveKillDuringCopy() {
	const lines = 300_000 // too few for a copy while the container runs
	f.does("run", write(f.t, "big.hcl", printerTask("big", lines, `config { log_max_size = "1GiB" }`)))
	f.comesToSay(generous, fmt.Sprint("out ", lines), "logs", "big", "-stdout", "-tail", "1")
	f.follow("stop", "big")
	waittest.Until(f.t, "the copy begins", generous, func() bool { return len(f.clientFiles("logs/*")) > 0 })
	f.servers[0].end(f.t, 9)
	if len(f.clientFiles("logs/big/*")) > 0 {
		f.t.Fatal("the copy had finished before the kill")
	}
	f.servers[0].start(f.t)
	waittest.Until(f.t, "the copy is repeated", generous, func() bool { return len(f.clientFiles("logs/big/*")) > 0 })
	f.comesToSay(generous, "out 1\n", "logs", "big", "-grep", "^out 1$")
	f.hasLogged("big", numberedLines("big", lines))
}
