package command

import (
	"io"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"
	"github.com/creack/pty"

	"cube/command/cli"
)

// On a real terminal, commands detect its size, use colors and fit their tables to the width.
func TestRealTerminal(t *testing.T) {
	person, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer person.Close()
	if err := pty.Setsize(tty, &pty.Winsize{Cols: 97, Rows: 30}); err != nil {
		t.Fatal(err)
	}
	c := newSample()
	populated(c)
	m := cli.NewMeta(tty, tty, tty)
	m.Getenv = func(string) string { return "" }
	m.Connect = newTerminal(t, c).meta.Connect
	if columns, rows, ok := m.Size(); columns != 97 || rows != 30 || !ok {
		t.Fatalf("size %d x %d, terminal: %v", columns, rows, ok)
	}
	seen := make(chan string)
	go func() {
		b, _ := io.ReadAll(person) // returns EIO when the other end is closed
		seen <- string(b)
	}()
	if code := Run(m, []string{"node", "status"}); code != 0 {
		t.Errorf("exit code %d", code)
	}
	tty.Close()
	screen := <-seen
	if !strings.Contains(screen, cli.Green+"ready"+endColor) {
		t.Errorf("no colors: %q", screen)
	}
	header, _, _ := strings.Cut(screen, "\r\n")
	if w := ansi.StringWidth(header); w > 97 {
		t.Errorf("the table is %d columns wide", w)
	}
}
