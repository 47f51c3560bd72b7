package jobspec

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/internal/test/tier"
)

const functionInputs = `
variable "token" { sensitive = true }
variable "tags" { default = { a = "x" } }
variable "sizes" { default = { a = 1 } }
locals {
  node   = "${node.name}"
  secret = secret("db")
}
`

// evaluated returns the text of an expression, or the first line of the error.
func evaluated(expression string) (text string, sensitive bool) {
	f, err := Parse([]byte(functionInputs+inTask("env { A = "+expression+" }")), "f.hcl",
		map[string]string{"token": "hunter2("})
	if err != nil {
		line, _, _ := strings.Cut(err.Error(), "\n")
		return "error: " + line, false
	}
	task := f.Jobs[0].Tasks[0]
	return task.Env["A"], len(task.Sensitive) > 0
}

// wantResults checks the value of each expression. For an error, a part of the message is enough.
func wantResults(t *testing.T, results map[string]string) {
	t.Helper()
	for expression, want := range results {
		got, _ := evaluated(expression)
		part, wantError := strings.CutPrefix(want, "error: ")
		if got != want && !(wantError && strings.HasPrefix(got, "error: ") && strings.Contains(got, part)) {
			t.Errorf("%.200s: got %.300q, want %q", expression, got, want)
		}
	}
}

func TestFunctions(t *testing.T) {
	results := map[string]string{
		`format("%s-%03d %.1f%% %[1]q", "a", 7, 2.25)`:                `a-007 2.2% "a"`,
		`join(" ", formatlist("%s:%d", ["a", "b"], 80))`:              "a:80 b:80",
		`join("+", shellwords(" a 'b c' "), shellwords(""))`:          "a+b c",
		`join("+", split(",", "a,b"), ["c"])`:                         "a+b+c",
		`indent(2, chomp("a\nb\n"))`:                                  "a\n  b",
		`replace(upper("a.b"), ".", lower("X"))`:                      "AxB",
		`regex_replace("v1.2", "(\\d)\\.(\\d)", "$2.$1")`:             "v2.1",
		`regex("(\\pL+):(\\d+)", "db:80")[1]`:                         "80",
		`length(regexall("a", "banana"))`:                             "3",
		`title(strrev(substr("hello", 1, 3)))`:                        "Lle",
		`trim(trimspace(" -a- "), "-")`:                               "a",
		`strlen(trimsuffix(trimprefix("aéc", "a"), "c"))`:             "1",
		`coalesce(null, "a")`:                                         "a",
		`coalescelist([], ["a"])[0]`:                                  "a",
		`jsonencode(sort(compact(["b", "", "a"])))`:                   `["a","b"]`,
		`jsonencode(distinct(concat([1, 2], flatten([[2], [[3]]]))))`: "[1,2,3]",
		`jsonencode(merge(var.tags, { b = 1 }, null))`:                `{"a":"x","b":1}`,
		`jsonencode(reverse(slice(range(5), 1, 3)))`:                  "[2,1]",
		`jsonencode(zipmap(keys(var.tags), values(var.sizes)))`:       `{"a":1}`,
		`jsonencode(null)`:                                            "null",
		`contains(["1", "2"], 2)`:                                     "true",
		`element(["a", "b"], 3)`:                                      "b",
		`length({ a = 1 }) + length([])`:                              "1",
		`lookup(var.tags, "b", "none")`:                               "none",
		`max([1, abs(-3)]...) + min(ceil(1.5), floor(9.5))`:           "5",
		`parseint("ff", 16) + tonumber("1")`:                          "256",
		`tobool("true") ? tostring(1) : "no"`:                         "1",
		`jsondecode("{\"a\": [1, \"b\"]}").a[1]`:                      "b",
		`false ? regex("a", "b") : "unused"`:                          "unused",

		`length("abc")`:         "error: use strlen",
		`max("1", 2)`:           "error: must be a number, not a string",
		`upper(null)`:           "error: must not be null",
		`contains(["a"], null)`: "error: null",
		`format("%s %s", "a")`:  "error: not enough arguments",
		`indent(-1, "a\nb")`:    "error: must be between 0 and",
		`shellwords("a && b")`:  "error: only a shell understands &",
		`shellwords("'a")`:      "error: unterminated quote",
		`regex("(", "a")`:       "error: missing closing )",
	}
	wantResults(t, results)
	for name := range functions() {
		if !strings.Contains(fmt.Sprint(results), name+"(") {
			t.Errorf("add an example for %s", name)
		}
	}
}

func TestFunctionsKeepDigits(t *testing.T) {
	results := map[string]string{
		`format("%s %v %.1f %d", 1.20, 1.20, 1.20, 007)`: "1.20 1.20 1.2 7",
		`lookup({ a = 0.50 }, "a", 1) * 2`:               "1",
		`max(1.20, 3)`:                                   "3",
		`length([1.20])`:                                 "1",
		`lookup(var.tags, "b", 1.20)`:                    "error: would lose digits",
		`strlen(true ? 1.20 : "a")`:                      "error: would lose digits",
	}
	for _, list := range []string{
		`concat([1.20], [3])`, `flatten([[1.20], 3])`, `reverse([3, 1.20])`, `slice([0, 1.20, 3], 1, 3)`,
		`distinct([1.20, 3, 3])`, `coalescelist([], [1.20, 3])`, `values(merge({ a = 1.20 }, { b = 3 }))`,
		`values(zipmap(["a", "b"], [1.20, 3]))`, `[element([1.20], 0), coalesce(3, 1.10)]`, `sort([3, 1.20])`,
		`formatlist("%s", [1.20, 3])`,
	} {
		results[`join(" ", `+list+`)`] = "1.20 3"
	}
	wantResults(t, results)
}

// TestPlaceholdersAreKeptOrRefused checks that no function works on a placeholder as if it were the value.
func TestPlaceholdersAreKeptOrRefused(t *testing.T) {
	for local, placeholder := range map[string]string{"local.node": "${node.name}", "local.secret": `${secret("db")}`} {
		results := map[string]string{}
		for _, kept := range []string{
			`format("%s", #)`, `format("%[1]v", #)`, `format(#)`, `formatlist("%s", [#])[0]`, `join("", [#])`,
			`tostring(#)`, `coalesce(null, #)`, `coalescelist([#])[0]`, `concat([#], [])[0]`, `element([#], 0)`,
			`flatten([[#]])[0]`, `lookup({ a = # }, "a", "")`, `lookup({}, "a", #)`, `merge({ a = # }).a`,
			`reverse([#])[0]`, `slice([#], 0, 1)[0]`, `values({ a = # })[0]`, `zipmap(["a"], [#]).a`,
		} {
			results[strings.ReplaceAll(kept, "#", local)] = placeholder
		}
		for _, refused := range []string{
			`format("%.3s", #)`, `format("%30s", #)`, `format("%q", #)`, `format("%v", [#])`, `format("%d", #)`,
			`formatlist("%s%5s", "a", [#])`, `indent(2, #)`, `regex(".", #)`, `regexall(".", #)`,
			`regex_replace(#, "a", "b")`, `regex_replace("a", "a", #)`, `replace(#, "a", "b")`, `split(".", #)`,
			`substr(#, 0, 3)`, `trim(#, "$")`, `trimprefix(#, "$")`, `trimsuffix(#, "}")`, `compact([#])`,
			`contains([#], "a")`, `contains(["a"], #)`, `distinct([#])`, `sort([#])`, `lookup({}, #, "")`,
			`lookup({ (#) = 1 }, "a", 2)`, `merge({ (#) = 1 })`, `zipmap([#], [1])`, `parseint(#, 10)`, `chomp(#)`,
			`lower(#)`, `upper(join("", [#]))`, `title(#)`, `strlen(#)`, `strrev(#)`, `trimspace(#)`,
			`jsondecode(jsonencode(#))`, `tobool(#)`, `tonumber(#)`,
		} {
			results[strings.ReplaceAll(refused, "#", local)] = "error: is only known when an instance starts"
		}
		wantResults(t, results)
	}
}

func TestFunctionsKeepValuesSensitive(t *testing.T) {
	for _, expression := range []string{
		`format("%s", #)`, `formatlist("%s", [#])[0]`, `split("2", #)[0]`, `join("", [#])`, `strlen(#)`,
		`shellwords(#)[0]`,
		`coalesce(null, #)`, `coalescelist([#])[0]`, `concat(split("2", #), ["a"])[0]`, `element(split("2", #), 0)`,
		`flatten([split("2", #)])[0]`, `distinct([#])[0]`, `distinct(split("2", #))[0]`, `length(split("2", #))`,
		`lookup({}, "a", #)`, `lookup({ a = 1 }, #, 2)`, `merge({ a = # }).a`, `keys(merge({ (#) = 1 }))[0]`,
		`reverse(split("2", #))[0]`, `slice(split("2", #), 0, 1)[0]`, `values({ a = # })[0]`, `sort([#])[0]`,
		`keys(zipmap([#], [1]))[0]`, `jsondecode(jsonencode({ a = # })).a`, `range(strlen(#))[0]`, `tostring(#)`,
	} {
		if got, sensitive := evaluated(strings.ReplaceAll(expression, "#", "var.token")); !sensitive {
			t.Errorf("%s: %q is not sensitive", expression, got)
		}
	}
	for _, expression := range []string{`regex(#, "a")`, `tonumber(#)`, `parseint(#, 10)`, `format("%d", #)`} {
		got, _ := evaluated(strings.ReplaceAll(expression, "#", "var.token"))
		if !strings.Contains(got, "an argument is sensitive") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q", expression, got)
		}
	}
	f, err := Parse([]byte(functionInputs+inTask(`env = merge({ A = "a" }, { B = var.token })`)), "f.hcl",
		map[string]string{"token": "hunter2"})
	if err != nil || fmt.Sprint(f.Jobs[0].Tasks[0].Sensitive) != "[B]" {
		t.Errorf("merge must only hide B: %v", err)
	}
}

// TestFunctionsCannotAmplify makes each attack once, and then as often as a file allows.
func TestFunctionsCannotAmplify(t *testing.T) {
	tier.Slow(t)
	r := strings.Repeat
	text := func(s string, n int) string { return `"` + r(s, n) + `"` }
	// wide is 8,000 bytes long, but takes little room in a file.
	const wide, large, slow = `format("%8000s", "")`, "the result is too large", "would take too long"
	const number, tooMuch = "the number is too large or too small", "in this file are too large"
	for name, c := range map[string]struct{ expression, want string }{
		"width":                   {`format("%999999999s", "a")`, large},
		"width that overflows":    {`format("%18446744073709551617s", "a")`, large},
		"precision":               {`format("%.999999999f", 1 / 3)`, large},
		"high precision":          {`format("%.999999f", 1 / 3)`, large},
		"argument that repeats":   {`format(` + text("%[1]s", 1500) + `, ` + wide + `)`, large},
		"numbers that repeat":     {`format(` + text("%[1]v", 500) + `, range(500))`, large},
		"argument that overflows": {`format("%[18446744073709551617]s", "a")`, "not enough arguments"},
		"width for each row":      {`formatlist("%900000d", range(900))`, "too large"},
		"exponent in format":      {`format("%d", "1e99999999")`, number},
		"infinity in format":      {`format("%f", "1e999999999")`, number},
		"exponent in formatlist":  {`formatlist("%f", ["1e-99999999"])`, number},
		"exponent in tonumber":    {`"x${tonumber("1e99999999")}"`, number},
		"exponent in JSON":        {`jsonencode(jsondecode("[1e99999999]"))`, number},
		"exponent as a default":   {`"x${lookup(var.sizes, "b", "1e99999999")}"`, number},
		"exponent as a number":    {`ceil("1e999999999")`, "must be a number"},
		"digits":                  {`parseint(replace(` + wide + `, " ", "z"), 62)`, number},
		"division by zero":        {`range(1 / 0)`, number},
		"replace":                 {`replace(` + wide + `, "", ` + wide + `)`, large},
		"nested calls":            {r(`replace(`, 30) + `"a"` + r(`, "a", "aaaaaaaa")`, 30), large},
		"split":                   {`split("", ` + wide + `)`, large},
		"join":                    {`join(` + wide + `, range(400))`, large},
		"indent":                  {`indent(999999999999, "a")`, "must be between"},
		"indent many lines":       {`indent(16000, replace(` + wide + `, " ", "\n"))`, large},
		"range":                   {`range(999999999999999)`, "more than 1024 values"},
		"range of fractions":      {`range(0, 1, 0.001)`, "whole numbers"},
		"deep JSON":               {`jsondecode(replace(` + wide + `, " ", "["))`, "nested too deeply"},
		"references to a match":   {`regex_replace(` + wide + `, ".+", ` + text("$0", 3000) + `)`, large},
		"quadratic search":        {`regex_replace(` + wide + `, " *x| ", "")`, slow},
		"many groups":             {`regexall(` + text("( *)", 250) + `, ` + wide + `)`, slow},
		"large pattern":           {`regex(` + text("a{1000}", 100) + `, "a")`, "the pattern is too large"},
		"case folding":            {`regex("(?i)[` + r(`B-\\x{1e942}`, 80) + `]", "b")`, tooMuch},
		"conditional":             {`true ? [` + r(`concat(range(250), [1]), `, 40) + `] : [[""]]`, tooMuch},

		// These are only too much if they are repeated.
		"slow search":  {`regex_replace(format("%900s", ""), " *x| ", "")`, ""},
		"slow pattern": {`regex("(?i)[` + r(`B-\\x{1e942}`, 10) + `]", "b")`, ""},
		"fractions":    {`length(distinct(jsondecode("[` + r("0.1,", 300) + `1]")))`, ""},
		"types":        {`length(coalesce(concat(range(400), [1]), [""]))`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			start, before := time.Now(), allocated()
			if got, _ := evaluated(c.expression); (c.want == "" && strings.HasPrefix(got, "error: ")) ||
				!strings.Contains(got, c.want) {
				t.Errorf("got %.300q, want %q", got, cmp.Or(c.want, "no error"))
			}
			// HCL evaluates both branches and drops the errors in the unused one, so failed calls must cost as well.
			copies := min(900, 100_000/len(c.expression))
			locals := "locals {\n" + times(copies, "l# = true ? null : ("+c.expression+")\n") + "}"
			_, _ = Parse([]byte(functionInputs+locals), "f.hcl", map[string]string{"token": ""})
			if took, mib := time.Since(start), (allocated()-before)>>20; took > time.Minute || mib > 1024 {
				t.Errorf("took %s and allocated %d MiB", took, mib)
			}
		})
	}
}
