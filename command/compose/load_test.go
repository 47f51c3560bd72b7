package compose

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/rogpeppe/go-internal/txtar"
	"pgregory.net/rapid"

	"cube/api"
	"cube/command/project"
	"cube/jobspec"
	"cube/jobspec/convert"
)

var rewrite = flag.Bool("rewrite", false, "update the golden files")

// enter writes an archive's files to a directory named shop, and makes that the working directory. A file whose text
// starts with "-> " is a link.
func enter(t *testing.T, archive string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	for _, f := range txtar.Parse([]byte(archive)).Files {
		path := filepath.Join(dir, f.Name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if target, isLink := strings.CutPrefix(string(f.Data), "-> "); isLink {
			err = errors.Join(err, os.Symlink(strings.TrimSpace(target), path))
		} else {
			err = errors.Join(err, os.WriteFile(path, f.Data, 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
}

func confined() Options {
	root := project.New(".", nil)
	read := func(path string) (string, error) {
		f, err := root.Open(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		text, err := io.ReadAll(f)
		return string(text), err
	}
	return Options{Dir: ".", ReadCompose: read, ReadEnv: read, Exists: root.Exists, Namespace: "staging"}
}

func translate(t *testing.T) (*convert.ComposeJob, error) {
	p, err := Load(t.Context(), confined())
	if err != nil {
		return nil, err
	}
	return convert.Compose(&p.Project, convert.Options{FileName: p.MainFile})
}

// TestGolden compares the task file or the error for each project with the file next to it. Secrets contain "hush".
func TestGolden(t *testing.T) {
	pattern, _ := filepath.Abs("testdata/*.txtar")
	archives, err := filepath.Glob(pattern)
	if len(archives) == 0 {
		t.Fatal("no projects:", err)
	}
	for _, path := range archives {
		t.Run(filepath.Base(path), func(t *testing.T) {
			enter(t, readFile(t, path))
			job, err := translate(t)
			got := fmt.Sprintln(err)
			if err == nil {
				got = string(job.HCL)
			}
			if strings.Contains(got, "hush") {
				t.Errorf("a secret is visible in:\n%s", got)
			}
			if err == nil {
				got += fmt.Sprintf("\nvariables: %q\nvolumes: %v\n", job.Variables, job.Volumes)
			}
			golden := strings.TrimSuffix(path, ".txtar") + ".golden"
			if *rewrite {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(readFile(t, golden), got); diff != "" {
				t.Errorf("(-want +got); if it is right: go test ./command/compose -rewrite\n%s", diff)
			}
		})
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestBadProjectsGetOneLine(t *testing.T) {
	const (
		outside = "outside the project"
		web     = "services: {web: {image: x}}\n"
		others  = "\n-- ../private/a.yml --\n" + web + "-- ../private/.env --\nA=hush\n-- sub/a.yml --\n" + web
	)
	laughs := "x-0: &a0 [x]\n"
	for i := range 9 {
		laughs += fmt.Sprintf("x-%d: &a%[1]d [%sx]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 10))
	}
	for _, c := range [][2]string{
		{"include: [../private/a.yml]", outside},
		{"include: [{path: [sub/a.yml, ../private/a.yml]}]", outside},
		{"include: [{path: sub/a.yml, env_file: ../private/.env}]", outside},
		{"include: [{path: sub/a.yml, ENV_FILE: ../private/.env}]", "compose.yaml: "},
		{"include: [{path: sub/a.yml, project_directory: ../private}]", outside},
		{"include: [{path: sub/a.yml, project_directory: 1}]\n-- 1 --\n-> ../private", "compose.yaml: "},
		{"include: [sub/a.yml]\n-- sub/.env --\n-> ../../private/.env", outside},
		{"include: [sub/b.yml]\n-- sub/b.yml --\ninclude: [../../private/a.yml]", outside},
		{"include: [sub/b.yml]\n-- sub/b.yml --\ninclude: [{path: a.yml, env_file: ../../private/.env}]", outside},
		{"include: ['oci://example.com/app']", "copy it into the project"},
		{"include: [compose.yaml]", "cycle"},
		{"services:\n\tweb: {image: x}", "line 2 is indented with a tab"},
		{"services:\n  web:\n    image:\u00a0x\n    user: a", "line 3 has a no-break space"},
		{"services: {web: {image: x, x-cube: {schedule: '@daily'}}}", "needs a service without a schedule"},
		{"services: {web: {image: x}, b: {image: x, x-cube: {schedule: nightly}}}", "services.b.x-cube.schedule: "},
		{"services: {web: {image: x}, b: {image: x, x-cube: {schedule: {crons: '@daily', a: 1}}}}", "x-cube.schedule: "},
		{"services: {a: {image: x}, b: {image: x, profiles: [p], secrets: [s], x-cube: {schedule: '@daily'}}}", "secret s"},
		{"services: {web: {image: x, x-cube: {update: {canary: many}}}}", "services.web.x-cube.update: "},
		{"services: {web: {image: x, x-cube: {release: {command: a, timeout: 5}}}}", "services.web.x-cube.release: "},
		{"services: {web: {extends: {service: web, file: ../private/a.yml}}}", outside},
		{"jobs: {web: {extends: {service: web, file: ../private/a.yml}}}", outside},
		{"services: {web: {extends: {service: web, file: [a]}}}", "must be a string"},
		{"include: [{path: sub/a.yml, env_file: /none/../proc/self/environ}]", outside},
		{"include: [{env_file: ../private/.env}]", "path"},
		{"<<: {include: [../private/a.yml]}", "plain text"},
		{"!!binary aW5jbHVkZQ==: [../private/a.yml]", "plain text"},
		{"x-a: &a include\n*a : [../private/a.yml]", "plain text"},
		{web + "---\ninclude: ['${A:-..}/private/a.yml']", outside},
		{"include: [sub/b.yml]\n-- sub/b.yml --\nservices: {web: {imag: x}}", "sub/b.yml"},
		{"x-a: &a {extends: {service: web, file: ../private/a.yml}}\nservices: {web: {<<: *a}}", outside},
		{"services: {web: {image: x, env_file: ../private/.env}}", outside},
		{"services: {web: {image: x, label_file: [../private/.env]}}", outside},
		{"services: {web: {image: x, env_file: missing}}", "compose.yaml:1: services.web.env_file: cannot read"},
		{web + "-- .env --\n-> ../private/.env", outside},
		{web + "-- .env --\nCOMPOSE_FILE=../private/a.yml", outside},
		{web + "-- .env --\nA='hush", ".env:1: the closing quote is missing"},
		{web + "-- compose.override.yml --\n-> ../private/a.yml", outside},
		{"services: {web: {image: '${A:?set it}'}}", "A is missing a value: set it"},
		{"services: {web: {imag: x}}", "imag"},
		{"services: &s {a: *s}", "compose.yaml"},
		{"just text", "not a Compose file"},
		{laughs + web, "compose.yaml"},
	} {
		enter(t, "-- compose.yaml --\n"+c[0]+others)
		_, err := translate(t)
		if got := fmt.Sprint(err); !strings.Contains(got, c[1]) || regexp.MustCompile("\n|hush").MatchString(got) {
			t.Errorf("%s\ngot %q, want one line with %q", c[0], got, c[1])
		}
	}
}

// TestCopiesChangeNothing compares include and extends with a plain load.
func TestCopiesChangeNothing(t *testing.T) {
	enter(t, `-- compose.yaml --
include:
  - ${DIR:-a}/compose.yaml
  - {path: [b/compose.yaml, a/more.yaml], project_directory: lib, env_file: b/vars}
x-base: &base
  extends: {file: lib/base.yaml, service: base} # shared
services:
  short: {extends: one}
  one:
    <<: *base
    environment: {UNSET: , EMPTY: "", NUMBER: "010"}
    labels:
      folded: >
        a
          b

        c
  two: {<<: *base, cap_add: !reset [], dns: !override [10.0.0.2]}
-- lib/base.yaml --
include: [ignored.yaml]
services:
  base: {extends: {file: deep/base.yaml, service: root}, cap_add: [KILL], dns: [10.0.0.1], volumes: [./x:/x]}
  unused: {extends: {file: missing.yaml, service: root}}
-- lib/deep/base.yaml --
services: {root: {build: ., volumes: [./y:/y]}}
-- a/compose.yaml --
include: [$INNER/compose.yaml]
-- a/.env --
INNER=inner
-- a/inner/compose.yaml --
services: {a: {image: $INNER, volumes: [./z:/z]}}
-- a/more.yaml --
services: {b: {extends: {file: base.yaml, service: base}}}
-- b/compose.yaml --
services: {b: {image: $IMAGE}}
-- b/vars --
IMAGE=b
`)
	options, err := cli.NewProjectOptions([]string{"compose.yaml"})
	if err != nil {
		t.Fatal(err)
	}
	want, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", t.TempDir())
	got, err := Load(t.Context(), confined())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want.Services, got.Services, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 {
		t.Errorf("copies are left: %v", left)
	}
}

// TestHidingChangesNothing compares with a plain load, for values that look like the syntax around them.
func TestHidingChangesNothing(t *testing.T) {
	enter(t, `-- compose.yaml --
services:
  web:
    image: x
    command: run $A "${B:-none}" x${A:+y$B}
    entrypoint: [$A, a$$B$B]
    environment: [A, C=$A$B, "K${B}x=1"]
    labels: {a: "${A-x}"}
`)
	piece := rapid.SampledFrom([]string{"hush", " ", "'", `"`, `\`, "$", "${B}", "=", ";", "0"})
	value := rapid.Map(rapid.SliceOfN(piece, 0, 4), func(pieces []string) string { return strings.Join(pieces, "") })
	rapid.Check(t, func(t *rapid.T) {
		o, a, b := confined(), value.Draw(t, "A"), value.Draw(t, "B")
		o.Shell = map[string]string{"A": a, "B": b}
		options, err := cli.NewProjectOptions([]string{"compose.yaml"}, cli.WithEnv([]string{"A=" + a, "B=" + b}))
		if err != nil {
			t.Fatal(err)
		}
		plain, wantErr := options.LoadProject(t.Context())
		p, err := Load(t.Context(), o)
		if strings.Contains(b, " =") { // Compose refuses a name that ends with a space.
			return
		}
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("got %v, want %v", err, wantErr)
		}
		if err != nil {
			return
		}
		texts := func(s types.ServiceConfig) string {
			return fmt.Sprint(strings.Join(slices.Concat(s.Command, s.Entrypoint), "|"), s.Labels,
				s.Environment.ToMapping())
		}
		got := texts(p.Services["web"])
		if want := texts(plain.Services["web"]); p.Hidden.Reveal(got) != want {
			t.Fatalf("got %s, want %s", p.Hidden.Reveal(got), want)
		}
		if !strings.Contains(b, "hush") && strings.Contains(got, "hush") { // B is part of a name.
			t.Fatalf("A is visible in %s", got)
		}
	})
}

// TestGuides translates the Compose files in the documentation.
func TestGuides(t *testing.T) {
	pages := readFile(t, "../../website/docs/compose.md") + readFile(t, "../../website/docs/guides/converting.md")
	var task *api.Task
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(pages, -1) {
		enter(t, "-- compose.yaml --\n"+block[1])
		job, err := translate(t)
		if err != nil {
			t.Fatal(err)
		}
		task = jobspec.Outline(job.HCL, "", job.Variables)[0].Tasks[0]
	}
	shown := regexp.MustCompile("(?s).*```hcl\n(.*?)```").FindStringSubmatch(pages)[1]
	want := jobspec.Outline([]byte(shown), "", nil)[0].Tasks[0]
	diff := cmp.Diff(want.Routes, task.Routes, cmpopts.IgnoreFields(api.Route{}, "Port"))
	if diff != "" || task.Ports[0].To != want.Ports[0].To {
		t.Errorf("x-cube gives the ports %v, and these differences in the routes:\n%s", task.Ports, diff)
	}
}
