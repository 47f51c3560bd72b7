package convert

import (
	"flag"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"cube/jobspec"
)

var rewrite = flag.Bool("rewrite", false, "update the golden files")

// TestGolden compares the result for each Nomad job with the task file and the findings next to it. Compose projects
// have to be loaded first, so their tests are in command/compose.
func TestGolden(t *testing.T) {
	for name, src := range examples(t) {
		t.Run(name, func(t *testing.T) {
			stem := "testdata/nomad/" + name
			result, err := Nomad([]byte(src), Options{FileName: name})
			if err != nil {
				compare(t, stem+".err", err.Error()+"\n")
				return
			}
			checkResult(t, result)
			var findings strings.Builder
			for _, f := range result.Findings {
				findings.WriteString(f.String() + "\n")
			}
			compare(t, stem+".hcl", string(result.HCL))
			compare(t, stem+".findings", findings.String())
		})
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
func checkResult(t fataler, r *Result) {
	t.Helper()
	if found := jobspec.Diagnostics(r.HCL, "f.hcl", needed(t, r.HCL)); len(found) > 0 {
		t.Fatalf("Cube does not take it: %v\n%s", found, r.HCL)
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
