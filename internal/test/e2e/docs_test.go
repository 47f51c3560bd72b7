//go:build integration

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestDocumentation runs the transcripts in the user guides and compares their output with the page. It uses these
// kinds of blocks:
//
//	```hcl        a file, also in another language; "# NAME" in its first line puts it into the working directory
//	```diff       an edit of the file that the first line names; a line "..." separates its parts
//	```console    "$ command" and its output; a line "..." stands for any lines
//
// Commands that start with "cube agent" keep running until the end of the page, as if in another terminal. If a
// transcript begins with "^C", the page's first agent is stopped. Commands that only show a status are repeated until
// the output matches, because readers type more slowly than the test.
// Each page runs on its own machine, which has Docker but no network.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	for _, page := range []string{
		"README.md",
		"website/docs/getting-started.md",
		"website/docs/guides/access.md",
		"website/docs/guides/autoscaling.md",
		"website/docs/guides/https.md",
		"website/docs/guides/routes.md",
		"website/docs/guides/updates.md",
		"website/docs/guides/upgrade.md",
		"website/docs/guides/secrets.md",
		"website/docs/troubleshooting.md",
		"website/docs/guides/namespaces.md",
		"website/docs/guides/ci.md",
		"website/docs/guides/nodes.md",
		"website/docs/guides/cluster-recovery.md",
		"website/docs/guides/monitor.md",
		"website/docs/guides/scheduled-jobs.md",
		"website/docs/guides/ship-code.md",
		"website/docs/guides/ui.md",
	} {
		t.Run(filepath.Base(page), func(t *testing.T) { runPage(t, page, 0) })
	}
	t.Run("README.md without root", func(t *testing.T) { runPage(t, "README.md", firstTestUID) })
}

// runPage runs the transcripts of a page as the given user.
func runPage(t *testing.T, page string, uid int) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", page))
	if err != nil {
		t.Fatal(err)
	}
	if uid != 0 { // only root can open port 80
		text = bytes.ReplaceAll(text, []byte("http://web.localhost"), []byte("http://web.localhost:5580"))
	}
	p := newReader(t, uid)
	if bytes.Contains(text, []byte("FROM "+pythonImage)) {
		p.host.loadImage(t, "cube/python:1", pythonImage)
		p.host.loadImage(t, "cube/postgres:1", "postgres:18")
	}
	if bytes.Contains(text, []byte(`"busybox:1"`)) {
		p.host.sh(t, "cd %s; %s; docker tag cube/busybox:1 busybox:1", t.TempDir(), importBusybox)
	}
	p.followPage(string(text))
}

// TestFourCommands runs the commands that the README shows for a real cluster.
func TestFourCommands(t *testing.T) {
	t.Parallel()
	p := newReader(t, 0)
	p.agent("cube agent -server", "==> Cube agent")
	p.agent("cube agent -client -join localhost", "==> Cube agent")
	p.transcript(`$ cube task init
Created web.hcl. To run it: cube task run web.hcl
$ cube task run web.hcl
...
==> 05:08:50 Job "web" version 1: 2 of 2 instances running
...
$ cube node status | grep -c ' ready .* 2/2 '
1
$ curl -sI http://web.localhost | grep -o '200 OK'
200 OK`)
}

// pythonImage is the base of the shop in getting-started.md.
const pythonImage = "python:3.13-slim"

// loadImage copies one of our images to the machine, which has no network, under the name that it stands in for.
func (m *machine) loadImage(t *testing.T, image, name string) {
	t.Helper()
	const script = `docker save "$1" | docker -H "$0" load && docker -H "$0" tag "$1" "$2"`
	out, err := exec.Command("sh", "-c", script, "unix://"+m.path("/run/docker.sock"), image, name).CombinedOutput()
	if err != nil {
		t.Fatalf("load %s: %v: %s\nTo build the images, run: make tools && .ci/postgres-images", image, err, out)
	}
}

// block is a fenced code block of a page.
type block struct{ language, text string }

func blocks(page string) []block {
	var out []block
	for _, m := range regexp.MustCompile("(?ms)^```(\\w+)[^\n]*\n(.*?)^```").FindAllStringSubmatch(page, -1) {
		out = append(out, block{language: m[1], text: m[2]})
	}
	return out
}

// reader runs the transcripts of a page.
type reader struct {
	t     *testing.T
	host  *machine
	uid   int
	dir   string // working directory of the commands
	home  string // contains the cube binary, and the data directory of agents without -data-dir
	nodes int    // number of started clients

	stopAgent []func() // in the order in which the agents were started
}

// newReader returns a reader with a machine of its own.
func newReader(t *testing.T, uid int) *reader {
	p := &reader{t: t, uid: uid, dir: homeFor(t, uid), home: homeFor(t, uid)}
	// Agents never advertise a link-local address, so they fall back to 127.0.0.1, which matches the docs.
	p.host = bootMachine(t, "vm").withDocker(t, "--bip", "169.254.17.1/24")
	if err := os.Symlink(binary, filepath.Join(p.home, "cube")); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *reader) followPage(page string) {
	ran := 0
	for _, b := range blocks(page) {
		if b.language == "console" {
			ran += p.transcript(b.text)
		} else {
			p.save(b)
		}
	}
	if ran == 0 {
		p.t.Error("no transcript on this page")
	}
}

// save writes or edits the file that a block shows, if it shows one.
func (p *reader) save(b block) {
	switch b.language {
	case "hcl", "python", "sql", "dockerfile":
		p.file(b.text)
	case "diff":
		p.edit(b.text)
	}
}

func (p *reader) file(text string) {
	p.t.Helper()
	m := regexp.MustCompile(`^(?:#|--) (Add to the end of )?([^ /\n]+)\n`).FindStringSubmatch(text)
	if m == nil {
		return // only an example; package jobspec parses it
	}
	if m[1] != "" {
		text = p.read(m[2]) + text
	}
	if err := os.WriteFile(filepath.Join(p.dir, m[2]), []byte(text), 0o644); err != nil {
		p.t.Fatal(err)
	}
}

func (p *reader) read(name string) string {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		p.t.Fatal(err)
	}
	return string(text)
}

func (p *reader) edit(diff string) {
	p.t.Helper()
	name, parts, _ := strings.Cut(strings.TrimPrefix(diff, "# "), "\n")
	text := p.read(name)
	for part := range strings.SplitSeq(parts, "...\n") {
		lines := map[byte]string{}
		for line := range strings.Lines(part) {
			lines[line[0]] += line[1:]
		}
		if n := strings.Count(text, lines['-']); n != 1 {
			p.t.Fatalf("%s has these lines %d times:\n%s", name, n, lines['-'])
		}
		text = strings.Replace(text, lines['-'], lines['+'], 1)
	}
	p.file(text)
}

func (p *reader) transcript(text string) int {
	p.t.Helper()
	if strings.HasPrefix(text, "^C\n") {
		p.stopAgent[0]()
	}
	steps := strings.Split("\n"+text, "\n$ ")[1:]
	for _, step := range steps {
		command, want, _ := strings.Cut(step, "\n")
		if strings.HasPrefix(command, "cube agent") {
			p.agent(command, want)
			continue
		}
		got := p.run(command)
		if looks(command) {
			got = p.soon(got, want, command)
		}
		if !matches(normalize(want), normalize(got)) {
			p.t.Errorf("$ %s\ngot:\n%s\nwant (from the page):\n%s\nnormalized:\n%s\n---\n%s", command, got, want,
				normalize(got), normalize(want))
		}
	}
	return len(steps)
}

// looks reports whether a command only shows a status.
func looks(command string) bool {
	const status = `^cube (task (status|explain|timeline|logs)|node status|route|service)\b[^;&|>]*`
	return regexp.MustCompile(status + `(\| (grep|tail) [^;&|>]*)*$`).MatchString(command)
}

// soon repeats a command until its output matches, for up to 30 seconds, and returns the last output.
func (p *reader) soon(got, want, command string) string {
	p.t.Helper()
	deadline := time.Now().Add(30 * time.Second)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for !matches(normalize(want), normalize(got)) && time.Now().Before(deadline) {
		<-tick.C
		got = p.run(command)
	}
	return got
}

// run runs a command in a shell. The exit code only matters if the transcript prints it (echo $?).
func (p *reader) run(command string) string {
	p.t.Helper()
	return p.runWithin(2*time.Minute, command)
}

func (p *reader) runWithin(limit time.Duration, command string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), limit)
	defer cancel()
	cmd := p.command("bash", "-c", command)
	p.place(cmd)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.host.start(cmd); err != nil {
		p.t.Fatalf("$ %s: %v", command, err)
	}
	stop := context.AfterFunc(ctx, func() { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	defer stop()
	var exit *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &exit) {
		p.t.Fatalf("$ %s: %v", command, err)
	}
	return out.String()
}

// command returns a command that runs on the page's machine. An unprivileged user is given the group that owns Docker's
// socket.
func (p *reader) command(name string, args ...string) *exec.Cmd {
	args = append([]string{"--chdir", p.dir, name}, args...)
	if p.uid == 0 {
		return p.host.command("env", args...)
	}
	var socket syscall.Stat_t
	if err := syscall.Stat(p.host.path("/run/docker.sock"), &socket); err != nil {
		p.t.Fatal(err)
	}
	return p.host.command("setpriv", append([]string{fmt.Sprint("--reuid=", p.uid), fmt.Sprint("--regid=", p.uid),
		fmt.Sprint("--groups=", socket.Gid), "env"}, args...)...)
}

func (p *reader) place(cmd *exec.Cmd) {
	cmd.Env = append(cmd.Env, "PATH="+p.home+":"+os.Getenv("PATH"), "NO_COLOR=1", "CUBE_ADDR=",
		"HOME="+p.home, "XDG_CONFIG_HOME=",
		"CUBE_VAR_image=cube/hello:1") // otherwise the 'cube task init' example would need Docker Hub
}

// agent starts an agent in the background and waits until it has printed what the page shows.
func (p *reader) agent(command, want string) {
	p.t.Helper()
	args := strings.Fields(command)[1:]
	if !strings.Contains(command, "-data-dir") && !strings.Contains(command, "-dev") {
		// The page uses the default directory, but a test must not use that directory on this machine.
		args = append(args, "-data-dir", filepath.Join(p.home, "data"))
	}
	cmd := p.command(filepath.Join(p.home, "cube"), args...)
	p.place(cmd)
	log := &lockedBuffer{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := p.host.start(cmd); err != nil {
		p.t.Fatalf("$ %s: %v", command, err)
	}
	ended := make(chan struct{})
	go func() {
		cmd.Wait() // the log shows why it exited
		close(ended)
	}()
	stop := sync.OnceFunc(func() {
		cmd.Process.Signal(os.Interrupt)
		select {
		case <-ended:
		case <-time.After(patience):
			cmd.Process.Kill()
			<-ended
			p.t.Errorf("%s did not exit within %s. Log:\n%s", command, patience, tail(log.String(), 30))
		}
		if !strings.Contains(log.String(), "==> Stopping") {
			p.t.Errorf("%s did not print that it was stopping. Log:\n%s", command, tail(log.String(), 30))
		}
	})
	p.stopAgent = append(p.stopAgent, stop)
	p.t.Cleanup(func() {
		stop()
		if p.t.Failed() {
			p.t.Logf("log of %s:\n%s", command, tail(log.String(), 40))
		}
	})
	deadline := time.Now().Add(patience)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !matches(normalize(want)+"\n...", normalize(log.String())) {
		if time.Now().After(deadline) {
			p.t.Fatalf("$ %s\ngot:\n%s\nwant (from the page):\n%s", command, log, want)
		}
		<-tick.C
	}
	if !strings.Contains(command, "-client") && !strings.Contains(command, "-dev") {
		return
	}
	p.nodes++
	for { // wait until the node is ready, as it would be for a human reader
		if nodes := p.run("cube node status"); strings.Contains(log.String(), "connected: server=") &&
			strings.Count(nodes, " ready ") == p.nodes {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("$ %s\nThe node is not ready. Output:\n%s", command, log)
		}
		<-tick.C
	}
}

// normalize replaces values that differ between runs, so that a page can show real output.
func normalize(s string) string {
	for _, r := range []struct{ from, to string }{
		{`cube-\d{8}-\d{6}-[0-9a-f]{8}-\d+`, "BACKUP"},
		{`/\S*/backups\b`, "STORE"},
		{`/tmp/cube-dev-\d+|/\S*/data\b|/var/lib/cube`, "DIR"},
		{`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[.\d]*(Z|[+-]\d\d:\d\d)`, "TIME"},
		{`\b\d{4}-\d\d-\d\d\b`, "DATE"},
		{`\b[0-9a-f]{64}\b`, "HASH"},
		{`\b\d\d:\d\d:\d\d\b`, "TIME"},
		{`\b[0-9a-f]{32}\b|\b[0-9a-f]{16}\b|\b[0-9a-f]{12}\b|\b[0-9a-f]{8}\b`, "ID"},
		{`\b(2\d{4}|3[01]\d{3})\b`, "PORT"},
		{`(just now|\b(\d+(ms|s|m|h|d))+ ago)`, "AGE"},
		{`(\b[\d.]+|-)/([\d.]+ MiB|0\.\d+)`, "USED/$2"},
		{`\b[\d.]+/[\d.]+ GiB`, "SIZE"},
		{`\b[\d.]+ (KiB|MiB|GiB)`, "SIZE"},
		{`\b[\d.]+/\d+(  | [^GM])`, "CORES "},
		{`(cube login \S+) cube1-\S+`, "$1 INVITATION"},
		{`\b\w{4}(-\w{4}){3}\b`, "CODE"},
		{`0\.1\.0(-dev)?`, "VERSION"},
		{`\(\d+ bytes\)`, "(BYTES)"},
		{`\b(in|for) \d+(ms|s|m)\b`, "$1 AGE"},
		{`\b\d+s left\b`, "AGE left"},
		{`\((\d+m)?\d+[ms]\)`, "(TOOK)"},
		{`\bn[12](, n[12])?\b`, "NODE"}, // one of two interchangeable nodes
		{`\[(\d+(\.\.|,))+\d+\]`, "[SLOTS]"},
		{`\[\d\](.* node NODE is draining)`, "[SLOT]$1"}, // one of several interchangeable instances
		// The pages show a real registry's response. Without a network, the pull times out.
		{`(is not healthy after \d+s|cannot pull its image): (start failed: image \S+) .*`, "$2 WHY"},
		{`Warning: cannot look up image nginx:.*\n`, ""},
		{` +-?\d\.\d{3}\b`, " SCORE"},
		{`\b(uid \d+|[\w-]+)@`, "WHO@"},
		{`[ \t]+`, " "},
		{`-{3,}`, "---"},
		{` +\n`, "\n"},
	} {
		s = regexp.MustCompile(r.from).ReplaceAllString(s, r.to)
	}
	return steady(strings.TrimSpace(s))
}

// steady removes timing-dependent differences. If a monitor prints several lines about an instance between two
// headings, only the last one counts. The instances are sorted, as are the lines of combined logs.
func steady(s string) string {
	var out, logs []string
	last := map[string]string{}
	flush := func() {
		out = append(out, slices.Sorted(maps.Values(last))...)
		slices.SortStableFunc(logs,
			func(a, b string) int { return strings.Compare(strings.Fields(a)[0], strings.Fields(b)[0]) })
		out = append(out, logs...)
		clear(last)
		logs = nil
	}
	for line := range strings.SplitSeq(s, "\n") {
		fields := strings.Fields(line)
		if len(fields) > 2 && strings.HasPrefix(line, " TIME ") {
			last[fields[1]] = line
			continue
		}
		if len(fields) > 1 && fields[1] == "|" {
			logs = append(logs, line)
			continue
		}
		flush()
		out = append(out, line)
	}
	flush()
	return strings.Join(out, "\n")
}

// matches compares two texts line by line. "..." matches any number of lines.
func matches(want, got string) bool {
	var pattern strings.Builder
	pattern.WriteString(`(?s)\A`)
	for i, line := range strings.Split(want, "\n") {
		if strings.TrimSpace(line) == "..." {
			pattern.WriteString(`(\n?[^\n]*)*?`)
			continue
		}
		if i > 0 {
			pattern.WriteString(`\n`)
		}
		pattern.WriteString(regexp.QuoteMeta(line))
	}
	pattern.WriteString(`\n?\z`)
	return regexp.MustCompile(pattern.String()).MatchString(got)
}

func TestMatching(t *testing.T) {
	for _, c := range []struct {
		want, got string
		ok        bool
	}{
		{"a\nb", "a\nb", true}, {"a\nb", "a\nc", false}, {"a\n...\nd", "a\nb\nc\nd", true}, {"a\n...\nd", "a\nd", true},
		{"a\n...", "a\nb", true}, {"a", "a\nb", false}, {"...\nb", "a\nb", true}, {"a\n...\nd", "a\nb", false},
		{normalize("web[0] 38ad8635 3s ago 127.0.0.1:20397"),
			normalize("web[0]   11111111   12m3s ago   127.0.0.1:31999"), true},
	} {
		if matches(c.want, c.got) != c.ok {
			t.Errorf("matches(%q, %q): want %v", c.want, c.got, c.ok)
		}
	}
	got := fmt.Sprint(blocks("x\n```hcl\na\n```\ny\n```console m1\n$ b\nc\n```\n"))
	if got != "[{hcl a\n} {console $ b\nc\n}]" {
		t.Errorf("blocks: %q", got)
	}
}
