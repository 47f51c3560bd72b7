package convert

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"cube/api"
	"cube/jobspec/shell"
)

// The tests in this file use compose-go, the library behind Docker Compose, to find out what a file means.

// meaning is the part of a service that must be the same after a conversion.
type meaning struct {
	Image, Build        string
	Entrypoint, Command []string
	Env                 map[string]string
	Ports               []string
	Rule                string
}

func TestSameMeaningAsCompose(t *testing.T) {
	files := map[string]string{
		".env": "TAG=7\nEMPTY=\nPASSWORD='p$ss w'\nURL=\"db://u:${PASSWORD}@db\"\nexport FLAGS=-a \"b c\" # two\n" +
			"PORT=81\nSTAGE=prod\n",
		"a.env":    "A=1\nB=a\nC=${PASSWORD}/$A\nTAG\nKEY=\"one\ntwo\\n\"\n",
		"prod.env": "B=b${A}\nD: ${MISSING:-d}\n",
	}
	for _, c := range []struct {
		service string
		set     map[string]string // The service is compared without these variables, and then with them.
	}{
		{`image: shop:${TAG:-1}`, map[string]string{"TAG": "8"}},
		{`image: shop${EMPTY:-s}${EMPTY-x}${EMPTY+y}${EMPTY:+z}:${OTHER:-${TAG}}`, map[string]string{"OTHER": "9"}},
		{`command: ${CMD:-npm run start}`, map[string]string{"CMD": `sh -c 'echo a'`}},
		{`command: server ${MORE:---port 80} "${NAME:-a b}" $$HOME`, map[string]string{"MORE": "-v", "NAME": " "}},
		{`command: server ${FLAGS} ${EMPTY} end`, map[string]string{"FLAGS": ""}},
		{`command: ["${CMD:-npm run start}", "$FLAGS"]`, map[string]string{"CMD": "a b"}},
		{`command: migrate "$$A" 'b c' && serve`, nil},
		{`entrypoint: ${INIT:-tini --} run`, map[string]string{"INIT": "env A=1"}},
		{`environment: {J: '${J:-{"a":{"b":1}}}', K: '${K:-{}}'}`, map[string]string{"J": "[]", "K": "k"}},
		{`environment: [PASSWORD, "URL=${URL}", "COST=5$ or $$5"]`, map[string]string{"PASSWORD": "other"}},
		{"env_file: [a.env, '${STAGE}.env']\n    environment: {A: own}", map[string]string{"PASSWORD": "other"}},
		{"env_file: [{path: a.env}, {path: none.env, required: false}]", nil},
		{"env_file: .env", nil},
		{`ports: ["${PORT:-8080}:80", "53:53/udp", "7000-7001:8000-8001"]`, map[string]string{"PORT": "82"}},
		{`build: ./web`, nil},
		{`build: {dockerfile: web.Dockerfile, target: $STAGE, args: [TAG, A=b]}`, map[string]string{"TAG": "8"}},
		{"labels: ['traefik.http.routers.a.rule=Host(`www.${DOMAIN:-a.example}`)']\n    ports: ['8080:80']",
			map[string]string{"DOMAIN": "b.example"}},
	} {
		t.Run(c.service, func(t *testing.T) {
			source := "services:\n  web:\n    " + c.service + "\n"
			if !strings.HasPrefix(c.service, "image") && !strings.HasPrefix(c.service, "build") {
				source += "    image: web\n"
			}
			project := maps.Clone(files)
			project["compose.yaml"] = source
			dir := t.TempDir()
			for name, text := range project {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			read := func(name string) (string, error) {
				text, err := os.ReadFile(filepath.Join(dir, name))
				return string(text), err
			}
			result, err := Compose([]byte(source), Options{FileName: "compose.yaml", ReadFile: read})
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(fmt.Sprint(string(result.HCL), result.Findings), "ss w") {
				t.Errorf("the password was copied:\n%s%v", result.HCL, result.Findings)
			}
			for _, set := range []map[string]string{nil, c.set} {
				file, err := parse(result.HCL, set, read)
				if err != nil {
					t.Fatalf("%v\n%s", err, result.HCL)
				}
				diff := cmp.Diff(meaningInCompose(t, dir, set), meaningInCube(file.Jobs[0]), cmpopts.EquateEmpty())
				if diff != "" {
					t.Errorf("with %v (-Compose +Cube):\n%s\n%s%v", set, diff, result.HCL, result.Findings)
				}
			}
		})
	}
}

func meaningInCompose(t *testing.T, dir string, set map[string]string) meaning {
	t.Helper()
	options, err := cli.NewProjectOptions([]string{filepath.Join(dir, "compose.yaml")}, cli.WithName("shop"),
		cli.WithEnv(types.Mapping(set).Values()), cli.WithEnvFiles(), cli.WithDotEnv)
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s := project.Services["web"]
	m := meaning{Image: s.Image, Entrypoint: s.Entrypoint, Command: s.Command, Env: s.Environment.ToMapping(),
		Rule: s.Labels["traefik.http.routers.a.rule"]}
	if b := s.Build; b != nil {
		context, _ := filepath.Rel(dir, b.Context)
		m.Build = fmt.Sprintln(context, b.Dockerfile, b.Target, b.Args.ToMapping())
	}
	for _, p := range s.Ports {
		m.Ports = append(m.Ports, fmt.Sprint(p.Published, ":", p.Target, p.Protocol == "udp"))
	}
	slices.Sort(m.Ports)
	return m
}

func meaningInCube(j *api.Job) meaning {
	t := j.Tasks[0]
	m := meaning{Image: t.Image, Command: t.Args, Env: t.Env}
	if t.Command != "" {
		m.Command = append([]string{t.Command}, t.Args...)
	}
	entrypoint, _ := t.Config["entrypoint"].([]any)
	for _, word := range entrypoint {
		m.Entrypoint = append(m.Entrypoint, word.(string))
	}
	for _, b := range j.Builds() {
		m.Image = ""
		m.Build = fmt.Sprintln(b.Context, b.Dockerfile, b.Target, b.Args)
	}
	for _, p := range t.Ports {
		m.Ports = append(m.Ports, fmt.Sprint(p.Static, ":", p.To, p.UDP()))
	}
	slices.Sort(m.Ports)
	for _, r := range t.Routes {
		m.Rule = "Host(`" + r.Host + "`)"
	}
	return m
}

// textOf generates text that consists of the given pieces.
func textOf(pieces ...string) *rapid.Generator[string] {
	return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8), func(s []string) string {
		return strings.Join(s, "")
	})
}

func lookup(name string) (string, bool) {
	value, set := map[string]string{"SET": "a $b", "EMPTY": ""}[name]
	return value, set
}

func TestSubstituteAsCompose(t *testing.T) {
	word := textOf("x", " ", "$$", "${SET}", "${UNSET:-y}", `{"a":1}`, ":")
	reference := rapid.Custom(func(t *rapid.T) string {
		return "${" + rapid.SampledFrom([]string{"SET", "EMPTY", "UNSET"}).Draw(t, "name") +
			rapid.SampledFrom([]string{":-", "-", ":+", "+"}).Draw(t, "operator") + word.Draw(t, "word") + "}"
	})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.OneOf(word, reference), 0, 4).Draw(t, "text"), "/$SET $1")
		want, wantErr := template.Substitute(text, lookup)
		if got, err := shell.Substitute(text, lookup); got != want || err != nil || wantErr != nil {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", text, got, err, want, wantErr)
		}
	})
}

func TestSplitAsCompose(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		line := textOf("a", "b=c", " ", "\n", `"`, `'`, `\`, `""`, "$x", "#", `"&&"`, "n", "t").Draw(t, "line")
		got, operator, err := shell.Split(line)
		if operator >= 0 {
			got, _, err = shell.Split(line[:operator])
		}
		var want types.ShellCommand
		if wantErr := want.DecodeMapstructure(line); err == nil && (wantErr != nil || !slices.Equal(got, want)) ||
			err != nil && wantErr == nil && !strings.Contains(line, "&") {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", line, got, err, want, wantErr)
		}
	})
}

func TestEnvFileAsCompose(t *testing.T) {
	plain := textOf("x", " ", "#", " # c", "=", "$$", "${SET}", "${A:-d}", `\n`, `\\`, `\0101`, `\q`, "é")
	line := rapid.Custom(func(t *rapid.T) string {
		name := rapid.SampledFrom([]string{"A=", "B = ", "export A=", " c.d: ", "SET=", "# A="}).Draw(t, "name")
		quote := rapid.SampledFrom([]string{"", `"`, `'`}).Draw(t, "quote")
		value := plain.Draw(t, "value")
		if quote != "" && name[0] != '#' {
			value += textOf("\n", `\"`, `\'`, `\$`).Draw(t, "more")
		}
		return name + quote + value + quote +
			rapid.SampledFrom([]string{"\n", "\r\n", " # c\n", "\n\nEMPTY\n", "\nUNSET\n"}).Draw(t, "end")
	})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(line, 0, 4).Draw(t, "lines"), "")
		want, wantErr := dotenv.ParseWithLookup(strings.NewReader(text), lookup)
		got := map[string]string{}
		if _, err := shell.ParseEnvFile(text, got, lookup); err != nil || wantErr != nil || !maps.Equal(got, want) {
			t.Fatalf("%q is %q (%v), but Compose says %q (%v)", text, got, err, want, wantErr)
		}
	})
}
