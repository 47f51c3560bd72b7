package cli

import (
	"bytes"
	"io"
	"os"
	"strings"
	"sync"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
)

// Live is a few lines at the bottom of the terminal that are redrawn in place. What the command prints meanwhile
// appears above them. It doesn't read the keyboard, so Ctrl-C stays a signal and nothing typed ahead is lost.
type Live struct {
	program *tea.Program
	running sync.WaitGroup
	restore func()
}

// Redraws reports whether standard output is a terminal that can move its cursor.
func (m *Meta) Redraws() bool { return m.IsTerminal() && m.Getenv("TERM") != "dumb" }

// StartLive takes over the terminal until Stop is called. Only call it if Redraws is true. It replaces the session's
// standard streams, so no other goroutine may be using them during StartLive and Stop.
func (s *Session) StartLive() *Live {
	columns, rows, _ := s.Size()
	l := &Live{}
	l.program = tea.NewProgram(liveModel{}, tea.WithInput(nil), tea.WithOutput(FileOf(s.Stdout)),
		tea.WithEnvironment(s.Environ()), tea.WithWindowSize(columns, rows), tea.WithoutSignalHandler())
	l.running.Go(func() { _, _ = l.program.Run() }) // If the terminal is gone, there is nobody to tell.

	stdout, stderr := s.Stdout, s.Stderr
	above := &linesAbove{program: l.program}
	s.Stdout = &escapingWriter{to: above, colors: true}
	if _, isTerminal := stderr.(*escapingWriter); isTerminal {
		s.Stderr = s.Stdout
	}
	l.restore = func() {
		s.Stdout, s.Stderr = stdout, stderr
		// The terminal may have echoed ^C, and bubbletea leaves the cursor a blinking block.
		_, _ = io.WriteString(Unguarded(stdout), "\r"+ansi.EraseLineRight+ansi.SetCursorStyle(0))
		_, _ = stdout.Write(above.partial)
	}
	return l
}

// Show replaces the lines, which must be safe to print. They are cut off at the terminal's width.
func (l *Live) Show(lines ...string) { l.program.Send(liveLines(lines)) }

// Stop erases the lines and gives the terminal back.
func (l *Live) Stop() {
	l.Show()
	l.program.Send(tea.Quit())
	l.running.Wait()
	l.restore()
}

type liveLines []string

type liveModel struct {
	lines   liveLines
	columns int
}

func (m liveModel) Init() tea.Cmd { return nil }

func (m liveModel) Update(message tea.Msg) (tea.Model, tea.Cmd) {
	switch message := message.(type) {
	case liveLines:
		m.lines = message
	case tea.WindowSizeMsg:
		m.columns = message.Width
	}
	return m, nil
}

func (m liveModel) View() tea.View {
	fitted := make([]string, len(m.lines))
	for i, line := range m.lines {
		// Leave the last column empty, because some terminals wrap as soon as it is filled.
		fitted[i] = ansi.Truncate(line, m.columns-1, "…")
	}
	view := tea.NewView(strings.Join(fitted, "\n"))
	// A terminal that gets narrower may wrap the lines, and only keeps track of the cursor. If that is at their start,
	// they can still all be erased.
	view.Cursor = tea.NewCursor(0, 0)
	return view
}

// linesAbove prints whole lines above a program's view.
type linesAbove struct {
	program *tea.Program
	partial []byte
}

func (w *linesAbove) Write(p []byte) (int, error) {
	w.partial = append(w.partial, p...)
	if end := bytes.LastIndexByte(w.partial, '\n'); end >= 0 {
		w.program.Println(string(w.partial[:end]))
		w.partial = w.partial[end+1:]
	}
	return len(p), nil
}

// FileOf unwraps w to the underlying file, which bubbletea needs to track the terminal's size.
func FileOf(w io.Writer) io.Writer {
	w = Unguarded(w)
	if wrapper, ok := w.(interface{ Unwrap() io.Writer }); ok {
		if f, ok := wrapper.Unwrap().(*os.File); ok {
			return f
		}
	}
	return w
}
