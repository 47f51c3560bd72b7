package released

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// ErrGone is the fault of an item that this build doesn't have.
var ErrGone = errors.New("it is gone")

// Lines returns the lines of a file in testdata.
func Lines(t *testing.T, file string) []string {
	t.Helper()
	return strings.Split(strings.TrimSpace(read(t, "internal/test/released/testdata/"+file)), "\n")
}

// CheckNames fails the test unless current has each line of a file in testdata.
func CheckNames(t *testing.T, file string, current []string) {
	t.Helper()
	broken := map[string]error{}
	for _, name := range Lines(t, file) {
		if !slices.Contains(current, name) {
			broken[name] = ErrGone
		}
	}
	Report(t, file, broken)
}

// CheckExamples fails the test unless validate accepts each file of an archive in testdata, in their order.
func CheckExamples(t *testing.T, file string, validate func(name, text string) error) {
	t.Helper()
	examples := txtar.Parse([]byte(read(t, "internal/test/released/testdata/"+file))).Files
	if len(examples) == 0 {
		t.Fatalf("%s has no examples", file)
	}
	broken := map[string]error{}
	for _, example := range examples {
		if err := validate(example.Name, string(example.Data)); err != nil {
			broken[example.Name] = err
		}
	}
	Report(t, file, broken)
}

// Report fails the test unless the broken items of a file in testdata are exactly those that the changelog excuses.
func Report(t *testing.T, file string, broken map[string]error) {
	t.Helper()
	excepted, changelog := exceptions()[file], ""
	if len(excepted) > 0 {
		changelog = read(t, "website/docs/changelog.md")
	}
	if complaints := judge(broken, excepted, changelog); len(complaints) > 0 {
		t.Errorf("%s:\n%s\nIf users gain from a break, put its upgrade step into website/docs/changelog.md, and list it in internal/test/released/exceptions.go",
			file, strings.Join(complaints, "\n"))
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository(t), path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// HCLKeys returns the keys and blocks that gohcl accepts for a struct, such as "backup.to".
func HCLKeys(of reflect.Type) (keys []string) {
	for of.Kind() != reflect.Struct {
		of = of.Elem()
	}
	for field := range of.Fields() {
		name, kind, _ := strings.Cut(field.Tag.Get("hcl"), ",")
		if name == "" || kind == "label" {
			continue
		}
		keys = append(keys, name)
		if kind == "block" {
			for _, inner := range HCLKeys(field.Type) {
				keys = append(keys, name+"."+inner)
			}
		}
	}
	return keys
}
