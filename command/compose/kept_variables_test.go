package compose

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"cube/api"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// kinds has the values that a variable of each kind can take.
var kinds = map[string][]string{
	"WORD": {"a", "b1", "v1-2"}, "TEXT": {"", "x", "two words", "12345678", `q"$`}, "COUNT": {"1", "2", "3"},
	"PORT": {"81", "8080", "9000"}, "OUT": {"8001", "8002"}, "IP": {"127.0.0.1", "10.0.0.1"},
	"HOST": {"a.example", "b.example"}, "DIR": {"/srv", "/mnt/data"}, "SIZE": {"512m", "1g", "2GB"},
	"CORES": {"0.50", "2"}, "TIME": {"30s", "90s", "2m"}, "BOOL": {"true", "false"}, "POLICY": {"always", "no"},
	"PATH": {"./a", "./b"},
}

// liveKeys always follow their variables. The others may give a finding instead. <KIND> stands for a reference.
var (
	liveKeys = []string{
		`image: "<HOST>/shop:<WORD>"`, `user: "<COUNT>:<COUNT>"`, `working_dir: "<DIR>"`, `hostname: "<WORD>"`,
		`environment: {A: "<TEXT>", B: "x<WORD>", C: 3600000, D: -0.5, WORD1: a}`, `environment: ["A=<TEXT>/<PORT>"]`,
		`labels: {a: "<TEXT>"}`, `env_file: .env`, `command: ["run", "<TEXT>"]`, `command: 'run "<WORD>"'`,
		`mem_limit: "<SIZE>"`, `cpus: "<CORES>"`, `shm_size: "<SIZE>"`, `stop_grace_period: "<TIME>"`,
		`dns: ["<IP>"]`, `volumes: ["<DIR>/up:/up:ro"]`, `volumes: [{type: bind, source: "<DIR>", target: /a}]`,
		`healthcheck: {test: "curl <HOST>", interval: "<TIME>", retries: "<COUNT>"}`,
		`x-cube: {update: {min_healthy_time: "<TIME>"}}`, `x-cube: {routes: [{host: "<HOST>", port: "<PORT>"}]}`,
		`x-cube: {routes: [{host: a.example, path: "/<WORD>", port: 80}]}`,
	}
	liveOneOf = []string{
		`deploy: {replicas: "<COUNT>"}`, `scale: "<COUNT>"`, `ports: ["<IP>:<OUT>:<PORT>"]`, `ports: ["<OUT>:53/udp"]`,
		`ports: [{target: "<PORT>", published: "<OUT>"}]`, `container_name: "c<WORD>"`,
	}
	otherKeys = []string{
		`restart: "<POLICY>"`, `read_only: "<BOOL>"`, `volumes: ["<PATH>:/data"]`, `command: "run <TEXT> <WORD>"`,
		`environment: [WORD1, TEXT2]`, `environment: ["<WORD>=1"]`, `extra_hosts: ["<HOST>:<IP>"]`,
		`ulimits: {nofile: "<PORT>"}`, `logging: {options: {max-file: "<COUNT>"}}`, `expose: ["<PORT>"]`,
		`env_file: [{path: more.env, required: false}, .env]`, `mem_reservation: "<SIZE>"`,
	}
)

// drawProject returns the files of a project whose service has keys in each place that Compose merges.
func drawProject(t *rapid.T, from []string) map[string]string {
	lines := map[string]string{"image": `image: "shop:<WORD>"`}
	keys := rapid.SliceOfN(rapid.SampledFrom(from), 1, 6).Draw(t, "keys")
	for _, line := range append(keys, rapid.SampledFrom(liveOneOf).Draw(t, "one of")) {
		key, _, _ := strings.Cut(line, ":")
		lines[key] = line
	}
	places := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(lines)) {
		line := regexp.MustCompile(`<\w+>`).ReplaceAllStringFunc(lines[key], func(slot string) string {
			kind := strings.Trim(slot, "<>")
			form := rapid.SampledFrom([]string{"${%s}", "${%s:-DEFAULT}", "${%s:?why}", "${%s-DEFAULT}",
				"${NEVER:-${%s}}"}).Draw(t, "form")
			name := kind + rapid.SampledFrom([]string{"1", "2"}).Draw(t, "name")
			return strings.Replace(fmt.Sprintf(form, name), "DEFAULT", kinds[kind][1], 1)
		})
		places[rapid.SampledFrom([]string{"main", "anchor", "base", "override"}).Draw(t, "place")] += line + ", "
	}
	return map[string]string{
		"compose.yaml": fmt.Sprintf("x-a: &a {%s}\nservices: {web: {<<: *a, %sextends: {file: b.yml, service: web}}}",
			places["anchor"], places["main"]),
		"b.yml":                 "services: {web: {" + places["base"] + "}}",
		"compose.override.yaml": "services: {web: {" + places["override"] + "}}",
	}
}

// drawValues leaves a variable out only if the project always has a default for it, or if it is any text.
func drawValues(t *rapid.T, project string) map[string]string {
	values := map[string]string{}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		for _, name := range []string{kind + "1", kind + "2"} {
			always := strings.Count(project, name) == strings.Count(project, name+":-")
			if !always || rapid.Bool().Draw(t, name+" is set") {
				values[name] = rapid.SampledFrom(kinds[kind]).Draw(t, name)
			}
		}
	}
	return values
}

func writeEnv(t rapid.TB, values map[string]string) {
	var text strings.Builder
	for name, value := range values {
		fmt.Fprintf(&text, "%s='%s'\n", name, value)
	}
	if err := os.WriteFile(".env", []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func convertHere(t *testing.T, keep bool) (*convert.ComposeJob, error) {
	o := confined()
	o.Namespace = ""
	o.KeepVariables = keep
	p, err := Load(t.Context(), o)
	if err != nil {
		return nil, err
	}
	return convert.Compose(&p.Project, convert.Options{FileName: p.MainFile})
}

// meaning returns what the job of a task file does. That leaves out which values are encrypted, the ports' labels,
// and whether an option or a variable is empty or absent.
func meaning(t rapid.TB, hcl []byte, variables map[string]string) string {
	sub := api.Submission{Source: string(hcl), FileName: "cube.hcl", Variables: variables}
	var err error
	sub.Files, err = jobspec.ReadFiles(sub, confined().ReadEnv)
	if err != nil {
		t.Fatalf("%v\n%s", err, hcl)
	}
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		t.Fatalf("%v\n%s", err, hcl)
	}
	j := file.Jobs[0]
	j.Source = nil
	task := j.Tasks[0]
	hidden := task.SensitiveValues
	task.Args = hidden.List("args", task.Args)
	task.Config = hidden.Config(task.Config)
	for i := range task.Checks {
		c := &task.Checks[i]
		c.Command = hidden.List(c.CommandField(), c.Command)
	}
	if size, set := task.Config["shm_size"].(string); set {
		task.Config["shm_size"], _ = api.ParseBytes(size)
	}
	maps.DeleteFunc(task.Config, func(_ string, value any) bool { return value == false })
	maps.DeleteFunc(task.Env, func(_, value string) bool { return value == "" })
	task.Sensitive = nil
	task.SensitiveValues = nil
	var labels []string
	for _, p := range task.Ports {
		labels = append(labels, fmt.Sprintf("%q", p.Label), fmt.Sprintf(`"%d:%d"`, p.Static, p.To))
	}
	slices.SortFunc(task.Ports, func(a, b api.Port) int { return a.Static - b.Static })
	text, err := json.MarshalIndent(j, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer(labels...).Replace(string(text))
}

// TestConvertedProjectFollowsItsVariables changes each variable that no finding names.
func TestConvertedProjectFollowsItsVariables(t *testing.T) {
	enter(t, "-- .env --\n")
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		onlyLive := rapid.Bool().Draw(t, "only live keys")
		from := liveKeys
		if !onlyLive {
			from = slices.Concat(liveKeys, otherKeys, otherKeys)
		}
		files := drawProject(t, from)
		for name, text := range files {
			if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		project := fmt.Sprint(files)
		before, after := drawValues(t, project), drawValues(t, project)
		writeEnv(t, before)
		if _, err := convertHere(outer, false); err != nil {
			return // A required variable is empty, for example.
		}
		converted, err := convertHere(outer, true)
		if err != nil {
			t.Fatalf("%v\n%s", err, project)
		}
		findings := fmt.Sprint(converted.Findings)
		sharesPort := strings.Contains(project, "ports") && strings.Contains(project, "routes")
		if onlyLive && !sharesPort && strings.Contains(findings, "present value") {
			t.Fatalf("%s\n%s", project, findings)
		}
		all := maps.Clone(before)
		maps.Copy(all, after)
		for name := range all {
			movesRoute := sharesPort && strings.Contains("IP PORT", strings.Trim(name, "12"))
			old, was := before[name]
			_, is := after[name]
			listChanges := was != is && strings.Contains(findings, "env_file: ")
			if strings.Contains(findings, name) || listChanges || movesRoute {
				delete(after, name)
				if was {
					after[name] = old
				}
			}
		}
		for _, values := range []map[string]string{before, after} {
			writeEnv(t, values)
			source, err := convertHere(outer, false)
			if err != nil {
				return
			}
			want, got := meaning(t, source.HCL, source.Variables), meaning(t, converted.HCL, nil)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("%s\nfrom %v\nto %v\n%s\n%s\n(-source +converted)\n%s", project, before, values, converted.HCL,
					findings, diff)
			}
		}
	})
}

// TestConvertedFileRestartsNothing has the usual ways to use variables, and one for which it takes a finding.
func TestConvertedFileRestartsNothing(t *testing.T) {
	enter(t, `-- compose.yaml --
services:
  web:
    image: shop:${TAG:-latest}
    command: serve --port ${PORT} --key=${KEY}
    env_file: .env
    environment: {VERSION: "${TAG}", LOG: "${LOG:-info}", MODE: live, URL: "x://u:${KEY}@db:${PORT}", KEY: }
    ports: ["${PORT}:${PORT}"]
    mem_limit: ${MEMORY:-1g}
    healthcheck: {test: "curl localhost:${PORT}"}
  worker: {image: shop, command: "work --once ${FLAGS}"}
-- .env --
TAG=1.4
PORT=8080
KEY=hush
MODE=live
EMPTY=
FLAGS=-a -b
`)
	o := confined()
	o.Namespace = ""
	o.KeepVariables = true
	p, err := Load(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Restarts(t.Context()); !slices.Equal(got, []string{"worker"}) {
		t.Errorf("restarts %q, want only the worker", got)
	}
	job, err := convertHere(t, true)
	if err != nil || strings.Contains(string(job.HCL), "hush") {
		t.Errorf("got %v, or a secret in %+v", err, job)
	}
}

func TestOnlyNumbersOfTheComposeFileAreVisible(t *testing.T) {
	enter(t, `-- compose.yaml --
include: [sub/a.yml]
services: {web: {image: x, environment: {A: 3600000, B: 0.5, C: -1, D: 0x10, PIN: }}}
-- .env --
PIN=4711
-- sub/a.yml --
services: {db: {image: x, environment: [CODE]}}
-- sub/.env --
CODE=815
`)
	for _, keep := range []bool{false, true} {
		job, err := convertHere(t, keep)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(job.Variables); got != "map[CODE:815 PIN:4711]" {
			t.Errorf("the variables are %s in\n%s", got, job.HCL)
		}
	}
}
