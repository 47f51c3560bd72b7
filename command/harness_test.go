package command

import (
	"bytes"
	"context"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"charm.land/cvt"
	"github.com/google/go-cmp/cmp"

	"cube/api"
	"cube/command/cli"
)

var rewrite = flag.Bool("rewrite", false, "update the golden files")

// buffer can be written and read concurrently.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// terminal simulates the user's terminal, including input, output and Ctrl-C.
type terminal struct {
	t              *testing.T
	meta           *cli.Meta
	stdin          bytes.Buffer
	stdout, stderr buffer
	columns, rows  int // 0 if the output is not a terminal
	env            map[string]string
	interrupt      context.CancelFunc
}

// newTerminal returns a terminal that is a pipe until columns and rows are set.
func newTerminal(t *testing.T, cluster api.Cluster) *terminal {
	p := &terminal{t: t, env: map[string]string{}}
	interrupts, interrupt := context.WithCancel(context.Background())
	p.interrupt = interrupt
	t.Cleanup(interrupt)
	p.meta = &cli.Meta{
		Stdin: &p.stdin, Stdout: &p.stdout, Stderr: &p.stderr, Context: context.Background(), Version: "0.0.0-test",
		Getenv:  func(name string) string { return p.env[name] },
		Environ: func() []string { return p.environ() },
		Now:     func() time.Time { return time.Now().UTC() },
		Size:    func() (int, int, bool) { return p.columns, p.rows, p.columns > 0 },
		Interrupt: func(context.Context) (context.Context, context.CancelFunc) {
			return context.WithCancel(interrupts)
		},
		Connect: func(string) (api.Cluster, error) { return cluster, nil },
	}
	return p
}

func (p *terminal) environ() []string {
	var out []string
	for _, k := range cli.SortedKeys(p.env) {
		out = append(out, k+"="+p.env[k])
	}
	return out
}

// fresh clears the output.
func (p *terminal) fresh() {
	for _, b := range []*buffer{&p.stdout, &p.stderr} {
		b.mu.Lock()
		b.b.Reset()
		b.mu.Unlock()
	}
}

// cube runs a command and checks its exit code.
func (p *terminal) cube(wantCode int, args ...string) {
	p.t.Helper()
	if code := Run(p.meta, args); code != wantCode {
		p.t.Fatalf("cube %s: exit code %d, want %d\nstdout:\n%s\nstderr:\n%s", strings.Join(args, " "), code, wantCode,
			p.stdout.String(), p.stderr.String())
	}
}

func (p *terminal) shows(want ...string) {
	p.t.Helper()
	for _, w := range want {
		if !strings.Contains(p.stdout.String(), w) {
			p.t.Errorf("stdout does not contain %q:\n%s", w, p.stdout.String())
		}
	}
}

func (p *terminal) complains(want ...string) {
	p.t.Helper()
	for _, w := range want {
		if !strings.Contains(p.stderr.String(), w) {
			p.t.Errorf("stderr does not contain %q:\n%s", w, p.stderr.String())
		}
	}
}

// golden compares text with a file in testdata/golden. With -rewrite, it updates the file.
func golden(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join("testdata", "golden", name+".txt")
	if *rewrite {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v; write it with: go test ./command -run '%s' -rewrite", err, t.Name())
	}
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(text, "\n")); diff != "" {
		t.Errorf("%s (-want +got; if it is better now: go test ./command -run '%s' -rewrite):\n%s", path, t.Name(),
			diff)
	}
}

// The escape sequences that a terminal gets besides the colors.
const (
	startBold = "\x1b[1m"
	endColor  = "\x1b[0m"
)

var colors = regexp.MustCompile("\x1b\\[[0-9;]*m")

// screen returns the lines that the terminal shows after the output so far, including those that have scrolled away.
func (p *terminal) screen() []string {
	const history = 200
	e := cvt.NewEmulator(p.columns, history)
	_, _ = e.WriteString(strings.ReplaceAll(p.stdout.String(), "\n", "\r\n")) // as a terminal's driver does
	if e.CursorHidden() {
		p.t.Error("the cursor is hidden")
	}
	lines := strings.Split(strings.TrimRight(e.String(), " \n"), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return lines
}

// session returns a session for calling a formatting function directly.
func (p *terminal) session() *cli.Session { return &cli.Session{Meta: p.meta} }

// showsOnly checks the whole standard output.
func (p *terminal) showsOnly(want string) {
	p.t.Helper()
	if got := p.stdout.String(); got != want {
		p.t.Errorf("stdout is %q, want %q", got, want)
	}
}

// complainsOnly checks the whole standard error.
func (p *terminal) complainsOnly(want string) {
	p.t.Helper()
	if got := p.stderr.String(); got != want {
		p.t.Errorf("stderr is %q, want %q", got, want)
	}
}

// webFile writes a minimal task file and returns its path.
func webFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "web.hcl")
	if err := os.WriteFile(path, []byte(`task "web" { image = "hello:1" }`), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
