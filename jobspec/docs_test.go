package jobspec

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/test/docstest"
	"cube/internal/test/released"
)

const reference = "../website/docs/reference/task-file.md"

// TestDocumentedExamples parses every example in the documentation that is marked as hcl. Each must be a complete task
// file. (Agent configurations are marked as hcl agent.) If an example needs variables, its first line names them: #
// needs: password.
func TestDocumentedExamples(t *testing.T) {
	pages := docstest.Pages(t, "..")
	if _, err := os.Stat("../README.md"); err == nil {
		pages = append(pages, "../README.md")
	}
	found := map[string]int{}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range regexp.MustCompile("(?s)\n```hcl *\n(.*?)```\n").FindAllSubmatchIndex(text, -1) {
			found[page]++
			src := text[e[2]:e[3]]
			place := fmt.Sprintf("%s, the example at line %d", page, 1+strings.Count(string(text[:e[2]]), "\n"))
			if err := parseExample(place, string(src)); err != nil {
				t.Error(err)
			}
			if formatted, err := Format(src, place); err != nil || string(formatted) != string(src) {
				t.Errorf("%s is not laid out as fmt does: %v\n%s", place, err, formatted)
			}
		}
	}
	if found[reference] < 15 {
		t.Errorf("only %d examples were found in %s", found[reference], reference)
	}
}

func parseExample(place, src string) error {
	vars := map[string]string{}
	if names, ok := strings.CutPrefix(strings.SplitN(src, "\n", 2)[0], "# needs: "); ok {
		for name := range strings.SplitSeq(names, ", ") {
			vars[name] = "x"
		}
	}
	sub := api.Submission{Source: src, FileName: place, Variables: vars}
	sub.Files, _ = ReadFiles(sub, func(string) (string, error) { return "TAG=1", nil })
	_, err := ParseSubmission(sub)
	return err
}

func TestReleasedTaskFiles(t *testing.T) {
	released.CheckExamples(t, "task_files.txtar", parseExample)

	var names []string
	for key, blocks := range collectKeys() {
		for _, b := range blocks {
			names = append(names, b.kind+"."+key)
		}
	}
	for _, driver := range api.Drivers() {
		names = append(names, "driver "+driver)
		options, _ := api.DriverOptions(driver)
		for _, o := range options {
			names = append(names, "driver "+driver+" "+o.Name)
		}
	}
	for f := range new(parser).bindFunctions() {
		names = append(names, f+"()")
	}
	released.CheckNames(t, "task_keys.txt", slices.Concat(names, api.Algorithms(), api.Operators()))
}

// TestReferenceIsComplete checks that the reference documents every key and name in the language.
func TestReferenceIsComplete(t *testing.T) {
	text, err := os.ReadFile(reference)
	if err != nil {
		t.Fatal(err)
	}
	names := append(slices.Collect(maps.Keys(collectKeys())), api.Algorithms()...)
	names = append(names, api.Drivers()...)
	for _, driver := range api.Drivers() {
		options, _ := api.DriverOptions(driver)
		for _, o := range options {
			names = append(names, o.Name)
		}
	}
	for f := range new(parser).bindFunctions() {
		names = append(names, f+"(")
	}
	names = append(names, api.Operators()...)
	for _, name := range names {
		if !strings.Contains(string(text), "`"+name) && !strings.Contains(string(text), name+" = true`") {
			t.Errorf("the reference does not say what %s is", name)
		}
	}
	for _, signal := range api.KillSignals() {
		if !strings.Contains(string(text), signal) {
			t.Errorf("the reference does not name %s", signal)
		}
	}
}

func TestTheSampleIsATaskFile(t *testing.T) {
	f, err := Parse(Sample(), "sample.hcl", nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(f.Jobs) != 1 || f.Jobs[0].Name != "web" {
		t.Errorf("the sample holds %v", f.Jobs)
	}
	if formatted, err := Format(Sample(), "sample.hcl"); err != nil || string(formatted) != string(Sample()) {
		t.Errorf("the sample is not laid out as fmt does: %v\n%s", err, formatted)
	}
}
