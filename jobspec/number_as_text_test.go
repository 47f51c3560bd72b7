package jobspec

import (
	"strings"
	"testing"
)

// TestNumbersAsText checks that a number keeps its original text where text is expected, because 1.20 and 1.2 are
// different versions. Where a number is expected, the original text does not matter.
func TestNumbersAsText(t *testing.T) {
	src := func(line string) string {
		return "variable \"v\" {\n  default = 1.9\n}\nvariable \"cpu\" {\n  type = number\n}\nlocals {\n  l = " +
			"var.v\n}\n" + inTask(line)
	}
	for line, want := range map[string]string{
		`args = ["x:${var.v}"]`:                            "x:1.20",
		`args = ["${var.v}-${var.v}"]`:                     "1.20-1.20",
		`args = [var.v]`:                                   "1.20",
		`args = ["${local.l}", "${var.v}"]`:                "1.20 1.20",
		`args = ["x${local.l}"]`:                           "x1.20",
		`args = [1.10, 007, 1.5, 3]`:                       "1.10 007 1.5 3",
		`args = [join("-", [var.v, 1]), tostring(var.v)]`:  "1.20-1 1.20",
		`args = ["x${upper(var.v)}", jsonencode([var.v])]`: "x1.20 [1.2]",
		`args = [var.v == "1.20" ? "same" : "other"]`:      "same",
		`args = [var.v == 1.2 ? "same" : "other"]`:         "same",
		`args = [var.v > 1.10 ? "x${var.v}" : "old"]`:      "x1.20",
		`args = ["${var.v * 2}", "${-var.v}"]`:             "2.4 -1.2",
		`args = [true ? var.v : "none"]`: "the number 1.20 would lose digits when " +
			"converted to a string",
		"resources { cpu = var.cpu }":                         "",
		"resources { cpu = true ? var.cpu : 1 }":              "",
		"resources { cpu = { a = var.cpu }[\"a\"] + 0.10 }":   "",
		"env { V = var.v }\n args = [\"x${CUBE_PORT_http}\"]": "x${CUBE_PORT_http}",
		"meta { V = 1.30 }\n args = [{ a = var.v }.a, var.v]": "1.20 1.20",
	} {
		f, err := Parse([]byte(src(line)), "f.hcl", map[string]string{"v": "1.20", "cpu": "0.50"})
		if err != nil {
			if want == "" || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", line, err)
			}
			continue
		}
		task := f.Jobs[0].Tasks[0]
		if got := strings.Join(task.Args, " "); got != want {
			t.Errorf("%s is %q, want %q", line, got, want)
		}
		if v, ok := task.Env["V"]; ok && v != "1.20" {
			t.Errorf("%s: V is %s", line, v)
		}
		if v, ok := task.Meta["V"]; ok && v != "1.30" {
			t.Errorf("%s: V is %s", line, v)
		}
	}
	vars, err := ParseVariables([]byte("release = 1.20\n"), "f.vars")
	if err != nil || vars["release"] != "1.20" {
		t.Errorf("from a file: %q, %v", vars, err)
	}
}
