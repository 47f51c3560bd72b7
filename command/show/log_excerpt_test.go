package show

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func repeated(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
}

func TestExcerptHasTheProgramsError(t *testing.T) {
	for name, c := range map[string]struct{ before, cause, after string }{
		"Node.js under npm": {"> start\n", `error: relation "users" does not exist`,
			repeated(40, "    at f (/app/a.js:%d:1)") + repeated(20, "  field%d: undefined,") +
				"npm error Lifecycle script failed\nnpm error code 1\nnpm error path /app\nnpm error command failed\n"},
		"Python under gunicorn": {"Traceback (most recent call last):\n" +
			repeated(30, "  File \"app.py\", line %d, in f\n    f()"), "KeyError: 'SECRET_KEY'",
			repeated(12, "[INFO] Worker exiting (pid: %d)") + "[ERROR] Worker failed to boot.\n"},
		"Go": {repeated(20, "loading %d"), "panic: assignment to entry in nil map",
			"\ngoroutine 1 [running]:\n" + repeated(100, "main.f(0x%d)\n\t/app/main.go:7 +0x1d")},
		"Java": {"Application run failed\n" + repeated(60, "\tat org.A.b(A.java:%d)"),
			"Caused by: java.net.ConnectException: Connection refused", repeated(60, "\tat org.C.d(C.java:%d)")},
		"Ruby, without a word for it": {"", "undefined method `name' for nil",
			repeated(80, "/app/lib/a.rb:%d:in `call'") + "Tasks: TOP => db:migrate\n"},
		"Ruby, with the place in the same line": {"", "/app/db.rb:171:in `exec': no table (PG::UndefinedTable)",
			repeated(60, "\tfrom /app/lib/a.rb:%d:in `call'")},
		"before a clean shutdown": {repeated(50, "GET /%d 200"), "FATAL: password authentication failed",
			repeated(50, "closing connection %d")},
		"only the last line": {repeated(50, "step %d"), "port 80 is taken", ""},
	} {
		lines := strings.Split(strings.TrimSpace(c.before+c.cause+"\n"+c.after), "\n")
		for _, limit := range []int{recentLines, tailLines} {
			text := excerptText(lines, limit, "")
			if !strings.Contains(text, c.cause) || len(excerpt(lines, limit)) > limit {
				t.Errorf("%s, in %d lines:\n%s", name, limit, text)
			}
		}
	}
}

func TestExcerptSaysWhereTheErrorHappened(t *testing.T) {
	for want, output := range map[string]string{
		"line 29,": "Traceback (most recent call last):\n" + repeated(30, "  File \"a.py\", line %d, in f\n    f()") +
			"KeyError: 'KEY'",
		"a.js:0:1": "TypeError: x is undefined\n" + repeated(30, "    at f (/app/a.js:%d:1)") + "Node.js v22",
	} {
		if text := excerptText(strings.Split(output, "\n"), recentLines, ""); !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}

func TestExcerptShowsAShortTraceOnceAndWhole(t *testing.T) {
	trace := []string{"Traceback (most recent call last):", `  File "web.py", line 1, in <module>`, "    import flask",
		"ModuleNotFoundError: No module named 'flask'"}
	want := "    " + strings.Join(trace, "\n    ") + "\n"
	if got := excerptText(slices.Repeat(trace, 6), recentLines, ""); got != want {
		t.Errorf("got:\n%s", got)
	}
}

func TestRepeats(t *testing.T) {
	const shown = "    10:00:07 Error: no database\n    ... 12 more lines\n    bye\n"
	for excerpt, want := range map[string]bool{
		"    starting\n    10:00:01 Error: no database\n": true,
		"    10:00:01 Error: migration 3 failed\n":        false,
		"    bye\n":   true,
		"    hello\n": false,
	} {
		if Repeats(excerpt, shown) != want {
			t.Errorf("%q: want %v", excerpt, want)
		}
	}
}
