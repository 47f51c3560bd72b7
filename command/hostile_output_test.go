package command

import (
	"context"
	"strings"
	"testing"

	"cube/api"
	"cube/api/attach"
)

// hostileOutput sets the clipboard, clears the screen and uses an 8-bit control sequence.
const hostileOutput = "<script>é\x1b]52;c;aGk=\a\x1b[2J\u009b"

const escapedOutput = `<script>é\x1b]52;c;aGk=\a\x1b[2J\u009b`

func TestAttackExecOutput(t *testing.T) {
	c := execCluster(t)
	code := 0
	c.exec = func(_ context.Context, _ *api.Allocation, _ api.ExecRequest, command *attach.Command) (int, error) {
		for _, b := range []byte(hostileOutput + "\xc2") {
			command.Stdout.Write([]byte{b})
		}
		return code, nil
	}
	p := newTerminal(t, c)
	p.cube(0, "task", "exec", "web", "--", "ls")
	p.shows(hostileOutput) // pipes get the exact bytes

	p.fresh()
	p.columns, p.rows = 80, 24
	code = 256
	p.cube(exitExec, "task", "exec", "web", "--", "ls")
	p.shows(escapedOutput + `\xc2`)
	p.complains("invalid exit code 256")
}

func TestAttackLogOutput(t *testing.T) {
	c := newSample()
	loggingWeb(c, loggedAt(1, hostileOutput))
	for _, args := range [][]string{{"task", "logs", "web"}, {"logs", "-alloc", c.allocs[0].ID}} {
		p := newTerminal(t, c)
		p.cube(0, args...)
		p.shows(hostileOutput) // pipes get the exact bytes

		p.fresh()
		p.columns, p.rows = 80, 24
		p.cube(0, args...)
		p.shows(escapedOutput)
		if strings.Contains(colors.ReplaceAllString(p.stdout.String(), ""), "\x1b") {
			t.Errorf("%v printed %q", args, p.stdout.String())
		}
	}
}
