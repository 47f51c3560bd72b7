package containers

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/internal/tools/bench/result"
)

//go:embed waits.sh
var waitScripts string

// wait is something that a user waits for. Its fields are calls of the functions in waits.sh.
type wait struct{ name, prepare, cube, tool, plain string }

// waits returns the waits of a subject, in an order in which each finds what the one before has left.
func waits(subject string) []wait {
	return map[string][]wait{
		"image": {{"first deployment", "make_image", "cube_deploy", "docker build, save and load", "docker_deploy"}},
		"context": {
			{"first deployment", "make_context", "cube_deploy", "docker build, save and load", "docker_deploy"},
			{"a changed line", "change_line", "cube_deploy", "docker build and run", "docker_build_and_run"},
		},
		"files": {
			{"first backup", "make_files", "cube_backup", "restic backup", "restic_backup"},
			{"next backup", "add_file", "cube_backup", "restic backup", "restic_backup"},
			{"download", "", "cube_download", "restic dump", "restic_download"},
			{"restore", "", "cube_restore", "restic restore", "restic_restore"},
			{"move", "", "cube_move", "rsync and rm", "rsync_move"},
		},
		"logs": {
			{"search for a rare word", "make_logs", "cube_grep order-77777", "grep", "plain_grep order-77777"},
			{"search with a pattern", "", "cube_grep '(?i)timeout|refused'", "grep", "plain_grep -i 'timeout|refused'"},
		},
	}[subject]
}

// WaitInput is an input of the scenario Waits.
type WaitInput struct {
	Subject string
	Size    int
	Unit    string
}

func (in WaitInput) String() string { return fmt.Sprintf("%s, %d %s", in.Subject, in.Size, in.Unit) }

// WaitInputs returns a small and a very large input for each subject.
func WaitInputs() []WaitInput {
	return []WaitInput{
		{"image", 50, "MB"}, {"image", 1000, "MB"},
		{"context", 500, "files"}, {"context", 50_000, "files"},
		{"files", 2000, "files"}, {"files", 200_000, "files"},
		{"logs", 100_000, "lines"}, {"logs", 3_000_000, "lines"},
	}
}

// Waits compares what users wait for with the plain tool beneath it, for the inputs whose name contains only. It needs
// root, Python, restic and rsync.
func Waits(ctx context.Context, cfg Config, base, only string) (*result.Result, error) {
	inputs := slices.DeleteFunc(WaitInputs(), func(in WaitInput) bool { return !strings.Contains(in.String(), only) })
	if len(inputs) == 0 {
		return nil, fmt.Errorf("no input's name contains %q", only)
	}
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: cube(program), cfg: cfg, result: result.New("waits")}
		t.result.Note("Cube's data crosses the network between two machines. The plain tools read and write the disk directly")
		steps := []step{t.startAgents, func(ctx context.Context) error {
			if err := t.saveImage(ctx, base); err != nil {
				return err
			}
			return t.onServer(ctx, waitScripts+"set_up "+base)
		}}
		for _, in := range inputs {
			steps = append(steps, func(ctx context.Context) error { return t.compareWaits(ctx, in) })
		}
		return t.result, t.run(ctx, hello, steps...)
	})
}

func (t *trial) compareWaits(ctx context.Context, in WaitInput) error {
	timed := func(script string) (float64, error) {
		began := time.Now()
		input := fmt.Sprintf("SIZE=%d; NAME=%s$SIZE; ", in.Size, in.Subject)
		err := t.onServer(ctx, waitScripts+input+"{ "+script+"\n} >&2")
		return time.Since(began).Seconds(), err
	}
	for _, w := range waits(in.Subject) {
		var took [4]float64
		for i, script := range []string{w.prepare + "\nsync", w.plain, "sync", w.cube} {
			t.cfg.Progress("%s", strings.TrimSpace(script))
			seconds, err := timed(script)
			if err != nil {
				return fmt.Errorf("%s: %w", script, err)
			}
			took[i] = seconds
		}
		name := fmt.Sprintf("%s: %s", in, w.name)
		t.cfg.Progress("%s: %.2f s against %.2f s", name, took[3], took[1])
		t.result.Add(name, took[3], "s")
		t.result.Add(name+", relative to "+w.tool, took[3]/took[1], "")
	}
	_, err := timed(`"$PROGRAM" stop -purge -accept-loss data_$NAME $NAME; rm -rf $NAME $NAME.*`)
	return err
}
