package jobspec

import (
	"slices"
	"strings"
	"testing"

	"cube/api"
)

func TestErrorDetails(t *testing.T) {
	type mark struct {
		line, column, length int
		message              string
	}
	for name, c := range map[string]struct {
		source string
		want   []mark
	}{
		"syntax":      {"task \"web\" {\n  image = ]\n}", []mark{{2, 11, 1, "unexpected ]"}}},
		"end of file": {"task \"web\" {\n", []mark{{1, 12, 1, "{ is never closed"}}},
		"whole file":  {"# nothing", []mark{{1, 1, 0, "the file defines no tasks"}}},
		"invalid value": {"task \"web\" {\r\n  image = \"x\"\r\n  count = -1\r\n}",
			[]mark{{3, 11, 2, "count must be"}}},
		"several lines": {"task \"web\" {\r\n  image = [1,\r\n2]\r\n}", []mark{{2, 11, 3, "image must be"}}},
		"code points": {"task \"web\" {\n  image = \"x\"\n/* e\u0301🧊 */ cuont = 1\n}",
			[]mark{{3, 11, 5, `unknown key "cuont"`}}},
		"in source order": {"task \"web\" {\n  image = \"x\"\n  zz = 1\n}\nvariable \"v\" {}",
			[]mark{{3, 3, 2, `unknown key "zz"`}, {5, 10, 3, `variable "v" has no value`}}},
	} {
		_, err := Parse([]byte(c.source), "f.hcl", nil)
		if got := api.DetailsOf(err); !slices.EqualFunc(got, c.want, func(d api.ErrorDetail, m mark) bool {
			return d.File == "f.hcl" && d.Line == m.line && d.Column == m.column && d.Length == m.length &&
				strings.HasPrefix(d.Message, m.message)
		}) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestDeclared(t *testing.T) {
	got, err := Declared([]byte(`variable "b" { sensitive = true }
variable "a" {
  description = "Ports"
  default     = [1, 2]
}
variable "a" {}
task "t" { nonsense = 1 }`), "f.hcl")
	want := []api.Variable{{Name: "b", Type: "a string", Sensitive: true, Line: 1, Column: 10},
		{Name: "a", Description: "Ports", Type: "a list of numbers", Default: "[1, 2]", Line: 2, Column: 10}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got, err := Declared([]byte("variable \"a\" {}\n(((("), "f.hcl"); len(api.DetailsOf(err)) == 0 {
		t.Errorf("a broken file declares %+v, %v", got, err)
	}
}
