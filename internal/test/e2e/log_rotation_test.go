//go:build integration && long

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
)

// TestLogsOutlastRotation prints more than each driver holds, and kills the agent in between.
func TestLogsOutlastRotation(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	dir := t.TempDir()
	f := newAlone(t, "127.0.9.172", "-config", write(t, "agent.hcl",
		fmt.Sprintf("client {\nraw_exec = true\nvolume \"input\" { path = %q }\n}", dir)))
	f.logsOutlastRotation(filepath.Join(dir, "docker"), 56, fmt.Sprintf(`image = "cube/hello:1"
		config {
			log_max_size = "512KiB"
			log_max_files = 5
		}
		volume "input" {
			destination = %q
			read_only = true
		}`, dir))
	f.logsOutlastRotation(filepath.Join(dir, "raw"), 1100,
		fmt.Sprintf("driver = \"raw_exec\"\ncommand = %q", copyHello(t, dir)))
}

// logsOutlastRotation has a job print several rounds of long lines. Each round must fill two of five log files.
func (f *fleet) logsOutlastRotation(pipe string, linesPerRound int, program string) {
	job := filepath.Base(pipe)
	if err := syscall.Mkfifo(pipe, 0o644); err != nil {
		f.t.Fatal(err)
	}
	f.does("run", write(f.t, "job.hcl", fmt.Sprintf(
		"task %q {\n%s\nargs = [\"-listen\", \"none\", \"-print\", %q]\n}", job, program, pipe)))
	input, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		f.t.Fatal(err)
	}
	defer input.Close()
	files := func() int { return len(f.clientFiles("logs/" + job + "/*.zst")) }
	lines := 0
	for round := range 4 {
		before := files()
		if round == 2 {
			f.servers[0].end(f.t, 9)
		}
		for range linesPerRound {
			lines++
			fmt.Fprintf(input, "%s\nout %d\n", strings.Repeat("x", 20_000), lines)
		}
		if round == 2 {
			f.servers[0].start(f.t)
		}
		waittest.Until(f.t, "the log is copied", generous, func() bool { return files() > before })
		f.comesToSay(generous, fmt.Sprintf("out %d\n", lines), "logs", job, "-grep", "^out", "-tail", "1")
	}
	f.hasLogged(job, numberedLines(job, lines))
	input.Close() // The program only handles signals after it has printed everything.
	f.does("stop", job)
	f.hasLogged(job, numberedLines(job, lines))
}
