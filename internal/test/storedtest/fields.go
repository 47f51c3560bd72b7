// Package storedtest notices when a change to a Go type would lose what earlier builds have stored.
//
// It compares the type with a list of its fields in the package's testdata. A missing list is written, and the test
// fails once. An existing list is never rewritten.
package storedtest

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cube/internal/lib/stored"
)

// Values has a value of each stored type, by a name that stays.
type Values map[string]any

// CheckFormat fails unless a stored.Format explains each difference between v and its earlier formats. The lists are
// testdata/NAME-NUMBER.fields.
func CheckFormat(t *testing.T, name string, f stored.Format, v any) {
	t.Helper()
	for number := 1; number <= f.Latest(); number++ {
		Compare(t, fmt.Sprintf("testdata/%s-%d.fields", name, number), Fields(f, number, Values{name: v}))
	}
}

// Compare fails unless a file lists exactly these fields.
func Compare(t *testing.T, file string, fields []string) {
	t.Helper()
	recorded := recordedIn(t, file, fields)
	if lost, added := without(recorded, fields), without(fields, recorded); lost+added != "" {
		t.Errorf("a stored type differs from %s. Declare the change in a later step of its stored.Format.\nLost:\n%sNew:\n%s",
			file, lost, added)
	}
}

// KeepsFields fails if the values have lost a field in testdata/stored.fields. It suits the files that only have the
// number of their data directory, and whose readers ignore what they don't know.
func KeepsFields(t *testing.T, values Values) {
	t.Helper()
	fields := Fields(nil, 1, values)
	if lost := without(recordedIn(t, "testdata/stored.fields", fields), fields); lost != "" {
		t.Errorf("earlier builds have stored these fields. Keep their names with a json tag, or migrate them in agent/data_format.go:\n%s", lost)
	}
}

// Fields describes the JSON of the values in one format: the path and kind of each field, and its default if the
// decoder gives it one.
func Fields(f stored.Format, number int, values Values) []string {
	l := lister{format: f, number: number}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		l.add(name, reflect.TypeOf(values[name]), nil)
	}
	slices.Sort(l.lines)
	return l.lines
}

type lister struct {
	format stored.Format
	number int
	lines  []string
}

func (l *lister) line(path, text string) { l.lines = append(l.lines, path+" "+text+"\n") }

func (l *lister) add(path string, t reflect.Type, outer []reflect.Type) {
	_, isText := reflect.New(t).Interface().(encoding.TextMarshaler)
	kind := t.Kind()
	switch {
	case isText:
		l.line(path, "text")
	case slices.Contains(outer, t):
		l.line(path, "recursive")
	case kind == reflect.Pointer:
		l.add(path, t.Elem(), outer)
	case kind == reflect.Slice || kind == reflect.Array:
		l.add(path+"[]", t.Elem(), outer)
	case kind == reflect.Map:
		l.add(path+"{}", t.Elem(), outer)
	case kind == reflect.Struct:
		l.line(path, "object"+l.defaults(t))
		for _, field := range l.format.Fields(l.number, t) {
			if field.Stored != "" {
				l.add(path+"."+field.Stored, field.Type, append(slices.Clip(outer), t))
			}
		}
	default:
		l.line(path, kind.String())
	}
}

// defaults returns what a struct's own decoder makes of an empty object. If that changes, stored data changes its
// meaning although it keeps its bytes.
func (l *lister) defaults(t reflect.Type) string {
	v := reflect.New(t)
	if decoder, ok := v.Interface().(json.Unmarshaler); !ok || decoder.UnmarshalJSON([]byte("{}")) != nil {
		return ""
	}
	return l.nonZero("", v.Elem())
}

func (l *lister) nonZero(path string, v reflect.Value) (text string) {
	v = reflect.Indirect(v)
	switch {
	case !v.IsValid() || v.IsZero():
		return ""
	case v.Kind() != reflect.Struct:
		value, _ := json.Marshal(v.Interface()) // It is part of a stored type.
		return fmt.Sprintf(" %s=%s", path[1:], value)
	}
	for _, field := range l.format.Fields(l.number, v.Type()) {
		text += l.nonZero(path+"."+field.Stored, v.FieldByName(field.GoName))
	}
	return text
}

func recordedIn(t *testing.T, file string, fields []string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		text = []byte(strings.Join(fields, ""))
		err = errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, text, 0o644))
		t.Errorf("%s was missing: commit it", file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return slices.Collect(strings.Lines(string(text)))
}

// without returns the lines of a that b lacks. Both are sorted.
func without(a, b []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(a), func(line string) bool {
		_, found := slices.BinarySearch(b, line)
		return found
	}), "")
}
