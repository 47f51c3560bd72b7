package convert

import (
	"flag"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"cube/api"
	"cube/jobspec"
)

var rewrite = flag.Bool("rewrite", false, "update the golden files")

// converters returns the conversion function for each directory of examples.
func converters() map[string]func([]byte, Options) (*Result, error) {
	return map[string]func([]byte, Options) (*Result, error){"compose": Compose, "nomad": Nomad}
}

// TestGolden compares the result for each file in testdata with the task file and the findings next to it.
func TestGolden(t *testing.T) {
	for kind, convert := range converters() {
		files, err := filepath.Glob("testdata/" + kind + "/*.in")
		if err != nil || len(files) < 10 {
			t.Errorf("only %d files of %s: %v", len(files), kind, err)
		}
		for _, file := range files {
			name := strings.TrimSuffix(filepath.Base(file), ".in")
			t.Run(kind+"/"+name, func(t *testing.T) {
				src, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				read := projectOf(strings.TrimSuffix(file, ".in") + ".txtar")
				result, err := convert(src, Options{FileName: name, Name: "shop", ReadFile: read})
				if err != nil {
					compare(t, strings.TrimSuffix(file, ".in")+".err", err.Error()+"\n")
					return
				}
				checkResult(t, result, read)
				var findings strings.Builder
				for _, f := range result.Findings {
					findings.WriteString(f.String() + "\n")
				}
				compare(t, strings.TrimSuffix(file, ".in")+".hcl", string(result.HCL))
				compare(t, strings.TrimSuffix(file, ".in")+".findings", findings.String())
			})
		}
	}
}

// projectOf returns a function that reads the files in an archive, which need not exist.
func projectOf(archive string) jobspec.ReadFunc {
	text, _ := os.ReadFile(archive)
	return func(name string) (string, error) {
		for _, f := range txtar.Parse(text).Files {
			if f.Name == path.Clean(name) {
				return string(f.Data), nil
			}
		}
		return "", fs.ErrNotExist
	}
}

func compare(t *testing.T, file, got string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; go test ./jobspec/convert -rewrite writes it", err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got); if it is right: go test ./jobspec/convert -rewrite\n%s", file, diff)
	}
}

// fataler is implemented by *testing.T and *rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// checkResult checks that a result is a valid and formatted task file, and that all findings are complete.
func checkResult(t fataler, r *Result, read jobspec.ReadFunc) {
	t.Helper()
	orEmpty := func(name string) (string, error) {
		text, _ := read(name)
		return text, nil
	}
	if _, err := parse(r.HCL, needed(t, r.HCL), orEmpty); err != nil {
		t.Fatalf("Cube does not take it: %v\n%s", err, r.HCL)
	}
	formatted, err := jobspec.Format(r.HCL, "f.hcl")
	if err != nil || string(formatted) != string(r.HCL) {
		t.Fatalf("it is not laid out as fmt does: %v\n%s", err, r.HCL)
	}
	for _, f := range r.Findings {
		if f.Line < 1 || f.What == "" || f.Why == "" || f.String() != printable(f.String()) {
			t.Fatalf("a finding does not say where and what: %#v", f)
		}
	}
}

func parse(src []byte, vars map[string]string, read jobspec.ReadFunc) (_ *jobspec.File, err error) {
	sub := api.Submission{Source: string(src), FileName: "f.hcl", Variables: vars}
	if sub.Files, err = jobspec.ReadFiles(sub, read); err != nil {
		return nil, err
	}
	return jobspec.ParseSubmission(sub)
}

// needed returns a value for each variable without a default.
func needed(t fataler, src []byte) map[string]string {
	t.Helper()
	body, err := jobspec.Syntax(src, "f.hcl")
	if err != nil {
		t.Fatalf("%v\n%s", err, src)
	}
	given := map[string]string{}
	for _, b := range body.Blocks {
		if b.Type == "variable" && b.Body.Attributes["default"] == nil && b.Body.Attributes["env_file"] == nil {
			given[b.Labels[0]] = "1"
			if strings.Contains(b.Labels[0], "DOMAIN") {
				given[b.Labels[0]] = strings.ToLower(b.Labels[0]) + ".example"
			}
			if a := b.Body.Attributes["type"]; a != nil {
				given[b.Labels[0]] = valueOf(string(a.Expr.Range().SliceBytes(src)), 1+len(given))
			}
		}
	}
	return given
}

// valueOf returns a value of the given type as text. n is used to make numbers unique.
func valueOf(of string, n int) string {
	switch kind, _, _ := strings.Cut(of, "("); kind {
	case "list", "set":
		return `["1"]`
	case "map":
		return `{ "a" = "1" }`
	case "bool":
		return "true"
	case "number":
		return strconv.Itoa(n)
	}
	return "1"
}
