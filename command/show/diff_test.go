package show

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/internal/test/tier"
)

func printedDiff(before, after api.Task) string {
	var out strings.Builder
	before.Name, after.Name = "web", "web"
	d := api.DiffJobs(&api.Job{Tasks: []*api.Task{&before}}, &api.Job{Tasks: []*api.Task{&after}})
	Diff(&cli.Session{Meta: &cli.Meta{Stdout: &out}}, d.Blocks[0].Blocks[0], 0, "")
	_, fields, _ := strings.Cut(out.String(), "\n")
	return strings.ReplaceAll(fields, replacesNote(true), "")
}

func withTemplate(data string) api.Task {
	return api.Task{Templates: []api.Template{{Destination: "/etc/app.conf", Data: data}}}
}

func numberedLines(n int, prefix string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintln(&b, prefix, i+1)
	}
	return b.String()
}

func TestLineDiffs(t *testing.T) {
	long := numberedLines(40, "line")
	env := func(value string) api.Task { return api.Task{Env: map[string]string{"A": value, "B": "b"}} }
	sensitive := withTemplate("a\nhunter2\n")
	sensitive.Templates[0].Sensitive = true
	for name, c := range map[string]struct {
		before, after api.Task
		want          string
	}{
		"one character": {withTemplate(long), withTemplate(strings.Replace(long, "line 20", "Line 20", 1)), `
    ~ data:
        @@ -17,7 +17,7 @@
         line 17
         line 18
         line 19
        -line 20
        +Line 20
         line 21
         line 22
         line 23`},
		"control characters": {env("\x1b[2J\na\n"), env("\x1b[2J\na\r\u202e\u2028\b"), `
    ~ A:
        @@ -1,2 +1,2 @@
         \x1b[2J
        -a
        +a\r\u202e\u2028\b
        \ No newline at end of file`},
		"added": {api.Task{Env: map[string]string{"B": "b"}}, env("a\nb\n"), `
    + A:
        @@ -0,0 +1,2 @@
        +a
        +b`},
		"one line": {withTemplate("a\n"), withTemplate("b\n"), `
    ~ data: "a\n" => "b\n"`},
		"sensitive": {sensitive, withTemplate("a\nb\n"), `
    ~ data: <sensitive> => <sensitive>
    ~ sensitive: true => false`},
	} {
		if got := "\n" + printedDiff(c.before, c.after); got != c.want+"\n" {
			t.Errorf("%s: got%swant%s", name, got, c.want)
		}
	}
}

// An exact diff of any of these pairs would take minutes.
func TestLineDiffsOfHugeValues(t *testing.T) {
	tier.Slow(t)
	for name, pair := range map[string][2]string{
		"nothing in common":  {numberedLines(100_000, "a"), numberedLines(100_000, "b")},
		"every other line":   {strings.Repeat("\n\n", 250_000), strings.Repeat("\nx\n", 250_000)},
		"repeating patterns": {strings.Repeat("a\nb\n", 250_000), strings.Repeat("a\na\nb\n", 150_000)},
	} {
		start := time.Now()
		got := printedDiff(withTemplate(pair[0]), withTemplate(pair[1]))
		if took := time.Since(start); took > 2*time.Minute || !strings.Contains(got, "@@ -1,") {
			t.Errorf("%s: took %s, and printed %.100q", name, took, got)
		}
	}
}
