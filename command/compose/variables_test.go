package compose

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/sirupsen/logrus"

	"cube/api"
	"cube/jobspec"
)

// composeWarns reports whether Compose's library warns about a variable of the project in the working directory.
func composeWarns(t *testing.T) bool {
	var log strings.Builder
	logrus.SetOutput(&log)
	defer logrus.SetOutput(io.Discard)
	options, err := cli.NewProjectOptions([]string{"compose.yaml"}, cli.WithEnvFiles(), cli.WithDotEnv)
	if err == nil {
		_, err = options.LoadProject(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(log.String(), "variable is not set")
}

func TestWarningsAreThoseOfComposeWithoutSecrets(t *testing.T) {
	const (
		web      = "services: {web: {image: x}}\n"
		withFile = "services: {web: {image: x, env_file: a.env, environment: [OWN=1, BARE]}}\n-- a.env --\n"
	)
	env := func(entry string) string {
		return "services:\n  web:\n    image: x\n    environment:\n      " + entry + "\n-- .env --\nEMPTY=\nSET=1"
	}
	for _, c := range [][2]string{
		{env("- A"), ""},
		{env("A: $EMPTY ${EMPTY?} $$hush ${B:-x} ${B-x} ${B:+$C} ${SET:-$C}"), ""},
		{env("A: ${B:-x} ${B}"), "not set, and so empty: B"},
		{env("A: ${B:-${c}}"), "not set, and so empty: c"},
		{env("- A=$HUSH"), "compose.yaml:5: services.web.environment.A uses"},
		{env("A: pa$hush"), "compose.yaml:5: services.web.environment.A uses a variable that is not set"},
		{env("- A=$2y$10$HUSH"), "compose.yaml:5: services.web.environment.A uses"},
		{web + "-- .env --\n# $a\nKEY='a\n$hush'\n\nexport PW=pa$hush", ".env:5: PW uses a variable that is not set"},
		{web + "-- .env --\nPW=\"a\nb=${hush}\"", ".env:1: PW uses"},
		{web + "-- .env --\nA=1\nB=$A ${C:-x} $$hush # $hush\nD=\"\\$hush\"\nBARE", ""},
		{withFile + "A=$OWN\nNAME\nB='$hush'", ""},
		{withFile + "A=1\nPW=$HUSH", "a.env:2: PW uses"},
		{withFile + "A=$BARE", "a.env:1: A uses"},
		{"services: {a: &a {image: x, env_file: a.env}, b: *a}\n-- a.env --\nPW=a$hush", "a.env:1: PW uses"},
		{"services: {web: {image: x, env_file: [{path: a.env, format: raw}]}}\n-- a.env --\nPW=a$hush", ""},
		{"services: {web: {image: x, label_file: [a.env]}}\n-- a.env --\nPW=a$hush", "a.env:1: PW uses"},
		{"include: [sub/a.yml]\n-- sub/a.yml --\n" + web + "-- sub/.env --\nPW=a$hush", "sub/.env:1: PW uses"},
	} {
		enter(t, "-- compose.yaml --\n"+c[0])
		var warnings []string
		o := confined()
		o.Warn = func(text string) { warnings = append(warnings, text) }
		if _, err := Load(t.Context(), o); err != nil {
			t.Fatalf("%s\n%v", c[0], err)
		}
		got := strings.Join(warnings, "\n")
		expected := len(warnings) == min(len(c[1]), 1) && strings.HasPrefix(got, c[1])
		if !expected || strings.Contains(strings.ToLower(got), "hush") {
			t.Errorf("%s\ngot %q, want %q", c[0], got, c[1])
		}
		knownToLibrary := !strings.Contains(c[0], "format: raw")
		if knownToLibrary && composeWarns(t) != (got != "") {
			t.Errorf("%s\nCompose disagrees with %q", c[0], got)
		}
	}
}

func TestErrorsAboutVariablesShowNoSecrets(t *testing.T) {
	const web = "services: {web: {image: x}}\n"
	for _, c := range [][2]string{
		{web + "-- .env --\nA=1\nPW=pa${hush", `.env:2: "${" does not start a valid reference`},
		{web + "-- .env --\nPW=pa${hush?hush}", `.env:1: "$" refers to a variable that is not set`},
		{web + "-- .env --\nPW=${KEY:?ask Ann}", ".env:1: required variable KEY is missing a value: ask Ann"},
		{"include: [sub/a.yml]\n-- sub/a.yml --\n" + web + "-- sub/.env --\nPW=${hush", `sub/.env:1: "${"`},
		{"services: {web: {image: x, environment: {PW: 'pa${hush'}}}", "services.web.environment.PW: a ${ starts"},
		{"services: {web: {image: '${A:?not $B}'}}\n-- .env --\nA=\nB=hush", "A is missing a value: not ${B}"},
	} {
		enter(t, "-- compose.yaml --\n"+c[0])
		_, err := translate(t)
		if got := fmt.Sprint(err); !strings.Contains(got, c[1]) || strings.Contains(got, "hush") {
			t.Errorf("%s\ngot %q, want %q", c[0], got, c[1])
		}
	}
}

func TestWarningComesWithTheErrorThatItCauses(t *testing.T) {
	enter(t, "-- compose.yaml --\nservices: {web: {image: x, volumes: ['${DATA}:/data']}}")
	var warning string
	o := confined()
	o.Warn = func(text string) { warning = text }
	if _, err := Load(t.Context(), o); err == nil || !strings.Contains(warning, "DATA") {
		t.Errorf("got the error %v and the warning %q", err, warning)
	}
}

func TestVariableWithoutValueIsUnset(t *testing.T) {
	enter(t, `-- compose.yaml --
services:
  list: {image: x, env_file: a.env, environment: [GONE, OVER, EMPTY, SET]}
  map: {image: x, env_file: a.env, environment: {GONE: , OVER: , EMPTY: , SET: }}
-- a.env --
OVER=file
BARE
-- .env --
EMPTY=
SET=1
`)
	job, err := translate(t)
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range jobspec.Outline(job.HCL, "", job.Variables)[0].Tasks {
		unset, _ := api.OptionStrings(task.Config["unset_env"])
		if !slices.Equal(unset, []string{"GONE", "OVER"}) || fmt.Sprint(task.Env) != "map[EMPTY: SET:1]" {
			t.Errorf("%s: got %v without %v", task.Name, task.Env, unset)
		}
	}
}
