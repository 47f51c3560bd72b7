package command

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
	"github.com/creack/pty"

	"cube/api"
	"cube/command/cli"
)

func TestTopOnce(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		p.cube(0, "top", "-once")
		golden(t, "top", p.stdout.String())
		p.stdout = buffer{}
		p.cube(0, "top", "-once", "-job", "web")
		golden(t, "top_job", p.stdout.String())
		p.stdout = buffer{}
		p.cube(0, "top", "-once", "-node", "n1", "-sort", "cpu")
		golden(t, "top_node", p.stdout.String())
		p.stdout = buffer{}
		p.cube(0, "top", "-t", "{{len .Nodes}} {{len .Jobs}} {{len .Usage.Instances}}")
		if got := p.stdout.String(); got != "3 2 1\n" {
			t.Errorf("-t gives %q", got)
		}
	})
}

// topModelFor returns a model that shows the cluster's data on a terminal of the given size.
func topModelFor(t *testing.T, c *sample, p *terminal, columns, rows int) *topModel {
	t.Helper()
	m := newTopModel(t.Context(), &cli.Session{Meta: p.meta}, c, topScope{}, byName)
	m.Update(tea.WindowSizeMsg{Width: columns, Height: rows})
	nodes, _, _ := c.ListNodes(t.Context(), api.Query{})
	jobs, _, _ := c.ListJobs(t.Context(), api.Query{})
	m.Update(nodesRead{nodes: nodes, index: 1})
	m.Update(jobsRead{jobs: jobs, index: 1})
	return m
}

// typed sends key presses to the model and feeds back the results of any commands.
func (m *topModel) typed(keys ...tea.KeyPressMsg) {
	for _, k := range keys {
		_, cmd := m.Update(k)
		m.play(cmd, 2)
	}
}

func (m *topModel) play(cmd tea.Cmd, depth int) {
	if cmd == nil || depth == 0 {
		return
	}
	switch msg := cmd().(type) {
	case tea.BatchMsg:
		for _, c := range msg {
			m.play(c, depth)
		}
	default:
		m.Update(msg) // do not run the next read: it would wait for a change
	}
}

func key(text string) tea.KeyPressMsg {
	switch text {
	case "enter":
		return tea.KeyPressMsg{Code: tea.KeyEnter}
	case "esc":
		return tea.KeyPressMsg{Code: tea.KeyEscape}
	case "tab":
		return tea.KeyPressMsg{Code: tea.KeyTab}
	case "down":
		return tea.KeyPressMsg{Code: tea.KeyDown}
	}
	return tea.KeyPressMsg{Code: rune(text[0]), Text: text}
}

func (m *topModel) chosenLine(t *testing.T) string {
	t.Helper()
	found := ""
	for _, l := range m.screen() {
		if rest, ok := strings.CutPrefix(l, "> "); ok {
			if found != "" {
				t.Errorf("two rows are chosen: %q and %q", found, rest)
			}
			found = rest
		}
	}
	return found
}

func TestTopKeys(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		m := topModelFor(t, c, p, 120, 30)
		m.play(m.measure(false), 1)
		for _, step := range []struct{ key, chosen, shows string }{
			{"", "n1", "Nodes (3)"},
			{"down", "n2", "Jobs (2)"},
			{"k", "n1", ""},
			{"tab", "shop", "2 of 3 nodes ready"},
			{"down", "web", "0.042/0.1"},
			{"down", "web", ""},
			{"enter", "web[0]", "Instances of web (2)"},
			{"esc", "web", "Nodes (3)"},
			{"tab", "n1", ""},
			{"enter", "shop/pay[0]", "Instances on n1 (2)"},
			{"j", "web[0]", ""},
			{"c", "web[0]", "now: cpu"},
			{"esc", "n1", "Jobs (2)"},
			{"m", "n1", "now: memory"},
		} {
			if step.key != "" {
				m.typed(key(step.key))
			}
			screen := strings.Join(m.screen(), "\n")
			if got := m.chosenLine(t); !strings.HasPrefix(got, step.chosen+" ") ||
				!strings.Contains(screen, step.shows) {
				t.Fatalf("after %q the row %q is chosen, want %q, and the screen is to show %q:\n%s", step.key, got,
					step.chosen, step.shows, screen)
			}
		}
		if _, cmd := m.Update(key("q")); cmd == nil {
			t.Error("q does nothing")
		} else if _, ok := cmd().(tea.QuitMsg); !ok {
			t.Error("q does not quit")
		}
	})
}

func TestTopFitsTheTerminal(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		for i := range 50 {
			name := "job-" + string(rune('a'+i%26)) + string(rune('a'+i/26))
			c.addJob(&api.Job{Name: name, Type: api.JobService}, api.JobPending, 0)
		}
		m := topModelFor(t, c, p, 100, 24)
		m.typed(key("tab"))
		for range 60 {
			m.typed(key("j"))
		}
		for _, size := range [][2]int{{100, 24}, {200, 60}, {40, 12}, {10, 3}, {1, 1}, {100, 24}} {
			m.Update(tea.WindowSizeMsg{Width: size[0], Height: size[1]})
			lines := m.screen()
			if len(lines) > size[1] {
				t.Errorf("on %v there are %d lines", size, len(lines))
			}
			for _, l := range lines {
				if ansi.StringWidth(l) > size[0] {
					t.Errorf("on %v a line is %d wide: %q", size, ansi.StringWidth(l), l)
				}
			}
		}
		if got := m.chosenLine(t); !strings.HasPrefix(got, "web ") {
			t.Errorf("the last row is chosen and not on the screen:\n%s", strings.Join(m.screen(), "\n"))
		}
		if _, jobs := m.visible(); len(jobs) == 0 || len(jobs) > 24 {
			t.Errorf("%d jobs are measured", len(jobs))
		}
	})
}

func TestTopWithoutConnection(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		populated(c)
		m := topModelFor(t, c, p, 100, 24)
		m.Update(nodesRead{err: api.Errorf(api.CodeUnavailable, "nobody answers\x1b[2J")})
		if screen := strings.Join(m.screen(), "\n"); !strings.Contains(screen,
			`Servers unreachable, retrying: nobody answers\x1b[2J`) || !strings.Contains(screen, "n1") {
			t.Errorf("the rows and the trouble are to stand there:\n%s", screen)
		}
		m.Update(nodesRead{nodes: m.data.Nodes, index: 2})
		if screen := strings.Join(m.screen(), "\n"); strings.Contains(screen, "unreachable") {
			t.Errorf("the trouble is over:\n%s", screen)
		}
	})
}

// TestTopOnATerminal runs the live view on a pseudo terminal. It must react to changes in the cluster and to the window
// size, show the instances on a node, and restore the terminal.
func TestTopOnATerminal(t *testing.T) {
	for _, noColor := range []string{"", "1"} {
		person, tty, err := pty.Open()
		if err != nil {
			t.Fatal(err)
		}
		defer person.Close()
		if err := pty.Setsize(tty, &pty.Winsize{Cols: 110, Rows: 30}); err != nil {
			t.Fatal(err)
		}
		c := newSample()
		populated(c)
		m := cli.NewMeta(tty, tty, tty)
		m.Getenv = func(name string) string {
			return map[string]string{"NO_COLOR": noColor, "TERM": "xterm-256color"}[name]
		}
		m.Environ = func() []string { return []string{"TERM=xterm-256color", "NO_COLOR=" + noColor} }
		c.addNode("n4", nil)
		joining := joiningNode{c, make(chan struct{})}
		m.Connect = newTerminal(t, joining).meta.Connect
		seen, read := &buffer{}, make(chan struct{})
		go func() {
			defer close(read)
			_, _ = io.Copy(seen, person) // returns EIO when the other end is closed
		}()
		sees := func(want string) {
			t.Helper()
			watchdog := time.After(20 * time.Second)
			tick := time.NewTicker(10 * time.Millisecond)
			defer tick.Stop()
			for !strings.Contains(seen.String(), want) {
				select {
				case <-tick.C:
				case <-watchdog:
					t.Fatalf("the terminal does not show %q: %q", want, seen.String())
				}
			}
		}
		ended := make(chan int)
		go func() { ended <- Run(m, []string{"top"}) }()
		sees("n3") // only changes are written, so wait for new text
		sees("shop")
		close(joining.joined)
		sees("n4")
		if err := pty.Setsize(tty, &pty.Winsize{Cols: 90, Rows: 20}); err != nil {
			t.Fatal(err)
		}
		if _, err := person.Write([]byte("\r")); err != nil {
			t.Fatal(err)
		}
		sees("Instances on")
		if _, err := person.Write([]byte("q")); err != nil {
			t.Fatal(err)
		}
		if code := <-ended; code != 0 {
			t.Errorf("it ends with %d", code)
		}
		tty.Close()
		<-read
		screen := seen.String()
		if !strings.Contains(screen, "\x1b[?1049h") || !strings.Contains(screen, "\x1b[?1049l") {
			t.Errorf("it does not give the person's screen back: %q", screen)
		}
		if colored := strings.Contains(screen, "\x1b[32m"); colored != (noColor == "") {
			t.Errorf("with NO_COLOR=%q there are colors: %v", noColor, colored)
		}
	}
}

// joiningNode leaves the last node of a sample out of lists until joined is closed.
type joiningNode struct {
	*sample
	joined chan struct{}
}

func (c joiningNode) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	switch q.Index {
	case 0:
		return answer(slices.Clone(c.nodes[:len(c.nodes)-1]))
	case 1:
		<-c.joined
		return slices.Clone(c.nodes), api.ReadMeta{Index: 2}, nil
	}
	return c.sample.ListNodes(ctx, q)
}
