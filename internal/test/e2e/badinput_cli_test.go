//go:build integration

package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"cube/internal/test/waittest"
)

// badFile is an invalid task file and the expected error.
type badFile struct{ name, text, want string }

// task returns a task file with one task and the given text in line 3.
func task(more string) string {
	return "task \"web\" {\n  image = \"cube/hello:1\"\n  " + more + "\n}\n"
}

func badFiles() []badFile {
	files := []badFile{
		{"parentheses", "a { b = " + strings.Repeat("(", 70_000), ":1:72: brackets, blocks and strings are nested"},
		{"blocks", strings.Repeat("a {", 200_000), ":1:1: the file is too large"},
		{"blocks in lines", strings.Repeat("a {\n", 200_000), ":1:1: the file is too large"},
		{"fewer blocks", strings.Repeat("a {\n", 40_000), ":65:3: brackets, blocks and strings are nested"},
		{"minus", "a { b = " + strings.Repeat("-", 1_000_000) + "1", ":1:1: the file is too large"},
		{"a number with an exponent", task(`user = "x${1e10000000}"`),
			":3:14: numbers with an exponent are not supported"},
		{"digits", task("count = " + strings.Repeat("9", 900_000)), ":3:11: the number has too many digits"},
		{"a heredoc without an end", "task \"web\" {\n  image = <<EOT\nabc", ":3:4: "},
		{"a string without an end", task(`user = "x`), ":3:10: unterminated string"},
		{"NUL", task("user = \"a\x00b\""), ":3:12: the file contains a NUL character"},
		{"not UTF-8", task("user = \"a\xffb\""), ":3:12: the file contains invalid UTF-8"},
		{"UTF-16 without a mark", "t\x00a\x00", ":1:2: the file contains a NUL character"},
		{"no block", "hello", ":1:1: "},
		{"an unknown key", task(`comand = "x"`), `:3:3: unknown key "comand"; did you mean "command"?`},
		{"an unknown block", task("resource {\n  }"), `:3:3: unknown key "resource"; did you mean "resources"?`},
		{"a key of the wrong type", task(`count = "many"`), ":3:11: count must be a number, not a string"},
		{"text for a list", task(`args = "x"`), ":3:10: args must be a list"},
		{"a list for a map", task(`env = ["x"]`), ":3:9: env must be a map"},
		{"a count below zero", task("count = -1"), ":3:11: count must be between 0 and 100000, got -1"},
		{"a huge count", task("count = 1000000000"), ":3:11: count must be between 0 and 100000, got 1000000000"},
		{"a broken count", task("count = 1.5"), ":3:11: count must be a whole number, got 1.5"},
		{"no memory", task("resources { memory = 0 }"), ":3:24: memory must be at least 6 MiB, got 0 MiB"},
		{"all memory", task("resources { memory = 9223372036854775808 }"), ":3:24: the number has too many digits"},
		{"no cpu", task("resources { cpu = -0.5 }"), ":3:21: cpu must not be negative, got -0.5 cores"},
		{"port 0", task(`port "a" { static = 0 }`), ":3:23: static must be between 1 and 65535, got 0"},
		{"port 65536", task(`port "a" { static = 65536 }`), ":3:23: static must be between 1 and 65535, got 65536"},
		{"port 65536 inside", task(`port "a" { to = 65536 }`), `:3:19: "to" must be between 1 and 65535, got 65536`},
		{"a port twice", task("port \"a\" { static = 8080 }\n  port \"b\" { static = 8080 }"),
			`:4:23: static port 8080 is already used by port "a"`},
		{"a port's name twice", task("port \"a\" {}\n  port \"a\" {}"), `:4:8: port "a" is already defined`},
		{"a task twice", "job \"j\" {\n" + task("") + task("") + "}\n", `:6:6: task "web" is already defined`},
		{"a pattern that does not compile", task("constraint {\n    attribute = \"node.name\"\n    operator = " +
			"\"regexp\"\n    value = \"(\"\n  }"), `:6:13: invalid regular expression "("`},
		{"an operator that is none",
			task("constraint {\n    attribute = \"node.name\"\n    operator = \"~=\"\n    value = \"x\"\n  }"),
			":5:16: "},
		{"a root that is unknown", task(`user = "${env.HOME}"`), ":3:13: "},
		{"no time between restarts", task(`restart { interval = "1ns" }`),
			":3:24: interval must be between 1s and 1 year, got 1ns"},
		{"an option as an image", "task \"web\" {\n  image = \"-v\"\n}\n",
			`:2:11: invalid image "-v"`},
		{"a name in capitals", "task \"web\" {\n  image = \"Hello\"\n}\n",
			":2:11: invalid image \"Hello\""},
		{"an impossible digest", "task \"web\" {\n  image = \"a@sha256:zz\"\n}\n", ":2:11: "},
		{"a type that is none", "job \"j\" {\n  type = \"daemon\"\n" + task("") + "}\n", ":2:10: "},
		{"a count on every node", "job \"j\" {\n  type = \"system\"\n" + task("count = 2") + "}\n", ":5:"},
		{"a block that is not there yet", task(`service "log" {}`), ":3:3: service is not supported yet"},
		{"a prestart with a port", task("prestart \"p\" {\n    image = \"i\"\n    port \"http\" {}\n  }"),
			`:5:5: unknown key "port"; define it in the task`},
		{"a task that waits for itself", task(`depends_on "web" {}`), ":3:3: a task cannot depend on itself"},
		{"an order that is none", task(`update { order = "any" }`), ":3:20: "},
		{"no attempts elsewhere",
			task("restart {\n    attempts = 1\n    mode = \"fail\"\n  }\n  reschedule { attempts = -1 }"), ":7:27: "},
		{"a volume without a place", task(`volume "data" {}`), ":3:3: "},
		{"a delay in the past", task(`shutdown_delay = "-1s"`), ":3:20: "},
	}
	for _, name := range []string{"../x", "/etc/passwd", "a/b", "..", "a b", "A", "-a", "a.", "tаsk", "a\u202eb",
		strings.Repeat("a", 64), ""} {
		files = append(files, badFile{fmt.Sprintf("the name %q", name), fmt.Sprintf("task %q {\n  image = "+
			"\"cube/hello:1\"\n}\n", name), ":1:6: "})
	}
	for _, name := range []string{"a\x1b[31mb", "a\tb", "a\x7fb"} { // as bytes, because Go would escape them
		files = append(files, badFile{fmt.Sprintf("the name %q", name), "task \"" + name + "\" {\n  image = " +
			"\"cube/hello:1\"\n}\n", ":1:6: "})
	}
	return files
}

func (v *victim) files(t *testing.T) {
	for _, f := range badFiles() {
		t.Run(f.name, func(t *testing.T) {
			path := write(t, "web.hcl", f.text)
			where := path + f.want
			cli(t, nil, nil, "task", "validate", path).complains(t, where)
			cli(t, nil, nil, "task", "run", "-address", v.client.bind, path).complains(t, where)
			v.unharmed(t, f.name)
		})
	}
}

// commands runs invalid command lines against both agents.
func (v *victim) commands(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	good := write(t, "good.hcl", task(""))
	for name, size := range map[string]int64{"empty": 0, "5 GB": 5 << 30} {
		if err := os.WriteFile(path(name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(path(name), size); err != nil {
			t.Fatal(err)
		}
	}
	cases := []struct {
		args []string
		want string
	}{
		{[]string{"task", "run", path("nothing")}, `nothing": no such file or directory`},
		{[]string{"task", "run", dir}, "the directory has no .hcl file"},
		{[]string{"task", "run", path("empty")}, "the file is empty. Run 'cube task init'"},
		{[]string{"task", "run", path("5 GB")}, "the file is too large: the limit is 1048576 bytes"},
		{[]string{"task", "validate", path("5 GB")}, "the file is too large: the limit is 1048576 bytes"},
		{[]string{"task", "fmt", path("5 GB")}, "the file is too large: the limit is 1048576 bytes"},
		{[]string{"task", "run", "/dev/zero"}, "the file is too large: the limit is 1048576 bytes"},
		{[]string{"task", "run", good + "/x"}, "not a directory"},
		{[]string{"task", "run", path("a\x1b]0;x\a")}, `a\x1b]0;x\a": no such file`},
		{[]string{"task", "run", "-", "-"}, "too many arguments: this command takes only [file]"},
		{[]string{"task", "run"}, "no task file in this directory"},
		{[]string{"task", "run", ""}, "arguments must not be empty"},
		{[]string{"task", "run", "-", "-var-file", path("nothing")}, `the file is empty`},
		{[]string{"task", "run", "-var-file", path("nothing"), good}, `nothing": no such file`},
		{[]string{"task", "run", "-var-file", dir, good}, "is a directory"},
		{[]string{"task", "run", "-var-file", path("5 GB"), good}, "the file is too large: the limit is 1048576 bytes"},
		{[]string{"task", "run", "-var", "x", good}, "must be in the form name=value"},
		{[]string{"task", "run", "-var", "x=1", good}, `"x"`},
		{[]string{"task", "run", "-detatch", good}, "unknown flag -detatch. Did you mean -detach?"},
		{[]string{"task", "run", "-timeout", "soon", good}, `invalid value "soon" for flag -timeout`},
		{[]string{"task", "status", "nothing"}, `job "nothing" not found`},
		{[]string{"task", "status", "../../x"}, `job ".." not found`},
		{[]string{"task", "status", "a\nb"}, `job "a\nb" not found`},
		{[]string{"task", "stop", "nothing"}, `job "nothing" not found`},
		{[]string{"task", "logs", "nothing"}, `job "nothing" not found`},
		{[]string{"task", "logs", "-f", "nothing"}, `job "nothing" not found`},
		{[]string{"alloc", "status", "zzzz"}, `no allocation matches the ID prefix "zzzz"`},
		{[]string{"logs", "-alloc", "ffff"}, `no allocation matches the ID prefix "ffff"`},
		{[]string{"alloc", "stop", "../x"}, `no allocation matches the ID prefix "../x"`},
		{[]string{"task", "explain", "-eval", "zzzz"}, `no evaluation matches the ID prefix "zzzz"`},
		{[]string{"node", "status", "zzzz"}, `no node matches "zzzz" (name or ID prefix)`},
		{[]string{"node", "eligibility", "-disable", "zzzz"}, `no node matches "zzzz" (name or ID prefix)`},
		{[]string{"node", "remove", "-only", "server", "zzzz"}, "no server matches"},
		{[]string{"operator", "backup", "save", dir}, "is a directory"},
		{[]string{"operator", "backup", "save", path("no/where")}, "no such file or directory"},
		{[]string{"operator", "backup", "restore", path("empty")}, "Use -yes to confirm in non-interactive mode"},
		{[]string{"operator", "raft", "recover", "-yes", "-data-dir", dir}, "is not a server data directory"},
	}
	for _, c := range cases {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			for _, agent := range v.addresses() {
				cli(t, nil, []string{"CUBE_ADDR=" + agent}, c.args...).complains(t, c.want)
			}
			v.unharmed(t, strings.Join(c.args, " "))
		})
	}
	t.Run("addresses", v.wrongAddresses)
	t.Run("pipes", v.pipes)
	t.Run("terminal", v.terminal)
	t.Run("agent", v.agents)
}

// wrongAddresses uses addresses that are invalid, or have no Cube agent listening.
func (v *victim) wrongAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.9.9":              "cannot connect to a Cube agent at http://127.0.9.9:5555. Is it running?",
		"127.0.9.1:1":            "cannot connect to a Cube agent at http://127.0.9.1:1. Is it running?",
		"[::1]:1":                "http://[::1]:1",
		"http://[::1%25lo]:1":    "http://[::1%25lo]:1",
		"unix:///nowhere.sock":   "cannot connect to a Cube agent at unix:///nowhere.sock. Is it running?",
		"nowhere.invalid":        "unknown host in address http://nowhere.invalid:5555",
		v.server.bind + ":5557":  "failed to connect to the Cube agent at http://127.0.9.1:5557",
		v.server.bind + ":65536": "port must be between 1 and 65535, got 65536",
		v.server.bind + ":0":     "port must be between 1 and 65535, got 0",
		"ftp://x":                `or unix:///path, got "ftp://x"`,
		"http://127.0.9.1/v1":    "address must be http://host:port",
		"::1":                    "address must be http://host:port",
		"fe80::1%lo":             "address must be http://host:port",
		" ":                      "address must be http://host:port",
		"/tmp/x.sock":            "address must be http://host:port",
	} {
		t.Run(address, func(t *testing.T) {
			cli(t, nil, nil, "node", "status", "-address", address).complains(t, want)
			cli(t, nil, []string{"CUBE_ADDR=" + address}, "node", "status").complains(t, want)
		})
	}
	v.unharmed(t, "wrong addresses")
}

// pipes uses standard input that is empty, closed or invalid, and a named pipe without a writer.
func (v *victim) pipes(t *testing.T) {
	at := []string{"CUBE_ADDR=" + v.client.bind}
	cli(t, strings.NewReader(""), at, "task", "run", "-").complains(t, `Error reading "-": the file is empty`)
	cli(t, nil, at, "task", "run", "-").complains(t, `Error reading "-": the file is empty`)
	cli(t, strings.NewReader("task {"), at, "task", "run", "-").complains(t, "<stdin>:1:")
	cli(t, io.LimitReader(zeros{}, 5<<30), at, "task", "run", "-").complains(t,
		"the file is too large: the limit is 1048576 bytes")

	closed := exec.Command("sh", "-c", `exec "$0" task run - <&-`, binary)
	closed.Env = append(os.Environ(), at...)
	if out, err := closed.CombinedOutput(); err == nil || !strings.HasPrefix(string(out), `Error reading "-": `) {
		t.Errorf("closed standard input: %v\n%s", err, out)
	}

	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	p := exec.Command(binary, "task", "run", pipe)
	p.Env = append(os.Environ(), at...)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	// The command only opens the pipe once it is ready to be interrupted. After that, a non-blocking open succeeds.
	var hold *os.File
	waittest.Eventually(v.t, "the command has opened the pipe", generous, func() (err error) {
		hold, err = os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err
	})
	defer hold.Close()
	ended := make(chan error, 1)
	go func() { ended <- p.Wait() }()
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		if err == nil {
			t.Error("interrupted command exited with 0")
		}
	case <-time.After(patience):
		p.Process.Kill()
		t.Error("command did not exit when interrupted while blocked on a pipe")
	}
	v.unharmed(t, "pipes")
}

// zeros is an infinite stream of zero bytes.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// terminal checks that NO_COLOR works on a terminal, and that commands work on a narrow terminal.
func (v *victim) terminal(t *testing.T) {
	for _, env := range []string{"NO_COLOR=1", "NO_COLOR="} {
		cmd := exec.Command(binary, "node", "status", "-address", v.server.bind)
		cmd.Env = append(os.Environ(), env, "TERM=xterm-256color")
		tty, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 5, Cols: 20})
		if err != nil {
			t.Fatal(err)
		}
		out, _ := io.ReadAll(tty) // fails with EIO when the command exits
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", env, err, out)
		}
		if coloured := strings.Contains(string(out), "\x1b["); coloured != (env == "NO_COLOR=") ||
			!strings.Contains(string(out), v.server.name) {
			t.Errorf("%s: %q", env, out)
		}
	}
}

// agents starts agents with invalid settings. They must not start or create any files.
func (v *victim) agents(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	data := filepath.Join(dir, "data")
	config := func(text string) []string {
		return []string{"-client", "-bind", "127.0.9.3", "-data-dir", data, "-config", write(t, "agent.hcl", text)}
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "an agent must be a server, a client or both: set -server, -client or -dev"},
		{[]string{"x"}, "this command takes no arguments"},
		{[]string{"-dev", "-join", "127.0.9.1"}, "-join cannot be used with -dev"},
		{[]string{"-dev", "-bind", "eth0"}, `invalid bind address "eth0": must be an IP address`},
		{[]string{"-dev", "-bind", "127.0.9.3", "-log-level", "loud"}, `invalid log level "loud"`},
		{[]string{"-dev", "-bind", "127.0.9.3", "-http", "127.0.9.3:65536"}, "the port must be between 0 and 65535"},
		{[]string{"-dev", "-bind", "127.0.9.3", "-http", "x"}, `invalid HTTP address "x" (must be host:port)`},
		{[]string{"-dev", "-bind", "192.0.2.1"}, "listen on 192.0.2.1:"},
		{[]string{"-dev", "-bind", "127.0.9.3", "-name", "a\x1b[2J"}, `name "a\x1b[2J"`},
		{[]string{"-server", "-bind", "127.0.9.3", "-data-dir", data, "-bootstrap-expect", "-1"},
			"-bootstrap-expect must be between 1 and 9"},
		{[]string{"-server", "-bind", "127.0.9.1", "-data-dir", data}, "port 5555 on 127.0.9.1 is in use"},
		{[]string{"-server", "-bind", "127.0.9.3", "-data-dir", "/dev/null/x"}, "/dev/null/x"},
		{[]string{"-client", "-bind", "127.0.9.3", "-data-dir", "/dev/null/x"}, "/dev/null: not a directory"},
		{[]string{"-server", "-bind", "127.0.9.3", "-data-dir", binary}, "not a directory"},
		{[]string{"-client", "-bind", "127.0.9.3", "-data-dir", data, "-join", ""}, `invalid value "" for flag -join`},
		{[]string{"-client", "-bind", "127.0.9.3", "-data-dir", data, "-config", data}, "no such file or directory"},
		{[]string{"-client", "-bind", "127.0.9.3", "-data-dir", data, "-config", "/dev/zero"},
			"is larger than 65536 bytes"},
		{[]string{"-client", "-bind", "127.0.9.3", "-data-dir", data, "-config", t.TempDir()},
			"does not contain any *.hcl files"},
		{config(`nmae = "x"`), `agent.hcl:1:1: `},
		{config("name = " + strings.Repeat("(", 60_000)), "agent.hcl:1:24: brackets and blocks must not be nested"},
		{config(strings.Repeat("a {\n", 16_000)), "agent.hcl:17:3: brackets and blocks must not be nested"},
		{config(`name = "x${1e10000000}"`), "agent.hcl:1:10: expressions with ${"},
		{config("server {\n  raft_multiplier = 1e10000000\n}"), "agent.hcl:2:21: numbers must have at most"},
		{config("client {\n  reserved {\n    memory = -1\n  }\n}"), "client.reserved: values must not be negative"},
		// These two directories are already in use, regardless of the port.
		{[]string{"-server", "-bind", "127.0.9.3", "-data-dir", v.server.dir},
			v.server.dir + "/server is in use by another Cube server: stop it, or"},
		{[]string{"-client", "-bind", "127.0.9.3", "-data-dir", v.client.dir},
			"Error starting the agent: " + v.client.dir + "/client is in use by another Cube client: stop it, or"},
	} {
		t.Run(fmt.Sprintf("%.80q", c.args), func(t *testing.T) {
			cli(t, nil, nil, append([]string{"agent"}, c.args...)...).complains(t, c.want)
			if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
				t.Errorf("leftover files: %v, %v", left, err)
			}
		})
	}
	v.unharmed(t, "agents that did not start")
}
