package convert

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zclconf/go-cty/cty"
	"pgregory.net/rapid"

	"cube/api"
	"cube/jobspec"
)

// examples returns the Nomad jobs in testdata, by name.
func examples(t testing.TB) map[string]string {
	t.Helper()
	files, err := filepath.Glob("testdata/nomad/*.in")
	if err != nil || len(files) == 0 {
		t.Fatalf("no sources: %v", err)
	}
	out := map[string]string{}
	for _, file := range files {
		src, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		out[strings.TrimSuffix(filepath.Base(file), ".in")] = string(src)
	}
	return out
}

// TestRandomSources cuts, repeats and mixes the examples at random. The result must be a valid task file, or a single
// error with a position.
func TestRandomSources(t *testing.T) {
	sources := slices.Sorted(maps.Values(examples(t)))
	lines := strings.SplitAfter(strings.Join(sources, ""), "\n")
	whole := rapid.SampledFrom(sources)
	rapid.Check(t, func(t *rapid.T) {
		src := strings.SplitAfter(whole.Draw(t, "source"), "\n")
		for range rapid.IntRange(0, 6).Draw(t, "changes") {
			at := rapid.IntRange(0, len(src)-1).Draw(t, "line")
			switch rapid.IntRange(0, 3).Draw(t, "change") {
			case 0:
				src[at] = ""
			case 1:
				src[at] = rapid.SampledFrom(lines).Draw(t, "another")
			case 2:
				src[at] += src[at]
			case 3:
				value := rapid.SampledFrom([]string{"-1", "99999999999", `"${X}"`, `""`, "null", "[]", "{}",
					`"\x00"`, "yes", "&a [*a]", "${", "0x1f", "!!binary aGk=", "1e999", "'$$'"}).Draw(t,
					"value")
				if i := strings.IndexAny(src[at], ":="); i >= 0 {
					src[at] = src[at][:i+1] + " " + value + "\n"
				}
			}
		}
		check(t, strings.Join(src, ""))
	})
}

func check(t fataler, src string) {
	t.Helper()
	result, err := Nomad([]byte(src), Options{FileName: "source", Name: "shop"})
	if err != nil {
		if api.CodeOf(err) != api.CodeInvalid {
			t.Fatalf("%v has code %s", err, api.CodeOf(err))
		}
		return
	}
	checkResult(t, result)
	again, err := Nomad([]byte(src), Options{FileName: "source", Name: "shop"})
	if err != nil || string(again.HCL) != string(result.HCL) || len(again.Findings) != len(result.Findings) {
		t.Fatalf("another time it is something else: %v", err)
	}
}

func FuzzNomad(f *testing.F) {
	for _, src := range examples(f) {
		f.Add(src)
	}
	f.Fuzz(func(t *testing.T, src string) { check(t, src) })
}

// TestTextsAreEscaped checks that any string, with or without references, survives being written as an expression and
// parsed again.
func TestTextsAreEscaped(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		piece := rapid.OneOf(rapid.StringMatching(`[$%{}"\\ a\n\t~]{0,8}`), rapid.String())
		one, two := piece.Draw(t, "one"), piece.Draw(t, "two")
		for want, written := range map[string]string{
			one:                   quote(one),
			one + "[" + two + "]": append(append(literal(one+"["), literal(two)...), part{literal: "]"}).String(),
			one + "X" + two:       text{{literal: one}, {expression: `true ? "X" : ""`}, {literal: two}}.String(),
		} {
			body, err := jobspec.Syntax([]byte("locals {\n a = "+written+"\n}\n"), "f.hcl")
			if err != nil {
				t.Fatalf("%q is written %s: %v", want, written, err)
			}
			x := body.Blocks[0].Body.Attributes["a"].Expr
			got, diags := x.Value(nil)
			if diags.HasErrors() || !got.RawEquals(cty.StringVal(want)) {
				t.Fatalf("%q is written %s, which is %#v: %v", want, written, got, diags)
			}
		}
	})
}

// TestLimits checks that input is rejected if it would take too much time or memory.
func TestLimits(t *testing.T) {
	if _, err := Nomad([]byte("job \"x\" {\n a = "+strings.Repeat("(", 5000)+"\n}\n"),
		Options{FileName: "deep"}); err == nil {
		t.Error("5000 brackets are taken")
	}
}
