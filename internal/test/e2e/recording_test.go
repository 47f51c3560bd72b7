//go:build integration && rclone && long

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/creack/pty"
)

const (
	recordingColumns, recordingRows = 100, 28

	longestCommand = 1500 * time.Millisecond // A slower command is played faster, and the recording says so.
)

// recording plays what happens in the laptop's terminal.
type recording struct {
	*guide
	cast bytes.Buffer  // the events of an asciicast: https://docs.asciinema.org/manual/asciicast/v2/
	now  time.Duration // in the playback
}

func (r *recording) print(text string) {
	r.must(json.NewEncoder(&r.cast).Encode([]any{r.now.Seconds(), "o", text}))
}

// pause gives the viewer time to read.
func (r *recording) pause(d time.Duration) { r.now += d }

// scene starts an empty screen with a title, below which the rest scrolls.
func (r *recording) scene(title string) {
	r.print(fmt.Sprintf("\x1b[H\x1b[2J\x1b[1;34m%s\x1b[0m\x1b[3;%dr\x1b[3H", title, recordingRows))
}

// note prints a remark that isn't the output of a command.
func (r *recording) note(format string, args ...any) {
	r.print("\x1b[90m[" + fmt.Sprintf(format, args...) + "]\x1b[0m\r\n")
}

// skip leaves something out, and says how long it took.
func (r *recording) skip(what string, do func()) {
	start := time.Now()
	do()
	const tenth = time.Second / 10
	r.note("skipped %s: %s", max(time.Since(start).Round(tenth), tenth), what)
	r.pause(time.Second / 2)
}

// enter types a command, which must succeed, and returns its output. It says yes to each question.
func (r *recording) enter(command string) string {
	r.t.Helper()
	command = r.personalize(command)
	r.print("\x1b[32m$\x1b[0m \x1b[1m")
	for _, word := range strings.SplitAfter(command, " ") {
		r.pause(50 * time.Millisecond)
		r.print(word)
	}
	r.pause(400 * time.Millisecond)
	r.print("\x1b[0m\r\n")

	chunks, took := r.runInTerminal(command)
	start, speed := r.now, max(1, took.Seconds()/longestCommand.Seconds())
	var output strings.Builder
	for _, c := range chunks {
		r.now = start + time.Duration(float64(c.after)/speed)
		r.print(c.text)
		output.WriteString(c.text)
	}
	if speed > 1 {
		r.note("sped up: this took %s", took.Round(time.Second))
	}
	return output.String()
}

// chunk is what a command has written at one time.
type chunk struct {
	after time.Duration
	text  string
}

func (r *recording) runInTerminal(command string) (chunks []chunk, took time.Duration) {
	r.t.Helper()
	screen, terminal, err := pty.Open()
	r.must(err)
	defer screen.Close()
	r.must(pty.Setsize(screen, &pty.Winsize{Rows: recordingRows, Cols: recordingColumns}))
	cmd := r.laptop.command("timeout", "--foreground", "10m", "bash", "-c", r.prelude+command)
	r.laptop.place(cmd)
	cmd.Env = append(cmd.Env, "NO_COLOR=", "TERM=xterm", "LANG=C.UTF-8")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	start := time.Now()
	r.must(r.laptop.host.start(cmd))
	terminal.Close()

	var output []byte
	buffer := make([]byte, 1<<16)
	for n, err := screen.Read(buffer); err == nil; n, err = screen.Read(buffer) {
		chunks, output = append(chunks, chunk{time.Since(start), string(buffer[:n])}), append(output, buffer[:n]...)
		if bytes.HasSuffix(output, []byte("[y/N] ")) {
			_, err := screen.WriteString("y\n")
			r.must(err)
		}
	}
	r.t.Logf("$ %s\n%s", command, output)
	r.must(cmd.Wait())
	return chunks, time.Since(start)
}

// render writes the recording to an animated SVG file.
func (r *recording) render(path string) {
	r.print("")
	header := fmt.Sprintf(`{"version": 2, "width": %d, "height": %d}`, recordingColumns, recordingRows)
	cast := write(r.t, "recording.cast", header+"\n"+r.cast.String())
	onHost(r.t, "termtosvg", "render", cast, path, "--template", "testdata/terminal.svg", "--min-frame-duration", "60")
	r.t.Logf("the recording takes %s", r.now.Round(time.Second))
}
