// Package fsmedit lets the upgrade tests build Cube with a state machine that doesn't exist yet.
package fsmedit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"cube/fsm"
)

// NextVersion returns a file for 'go build -overlay' that freezes the current FSM version and adds another, in the way
// that fsm/DESIGN.md describes. The new version has
//
//   - a table of notes, with the command PutNote,
//   - the field Colour in tasks,
//   - new names for a field of a command and of a row,
//   - and a rule that appends an exclamation mark to the reason for a node's eligibility.
//
// The calling test must be two levels below internal.
func NextVersion(t *testing.T) string {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	o := overlay{t: t, root: root, files: map[string]string{}}
	_, hash, _ := strings.Cut(fsm.StateVersion(fsm.LatestVersion), "-")
	sections := regexp.MustCompile(`section: (\d+),`).FindAllStringSubmatch(o.read("fsm/tables.go"), -1)
	lastSection, _ := strconv.Atoi(sections[len(sections)-1][1]) // It consists of digits.

	o.edit("fsm/compatibility.go", `const LatestVersion uint16 = \d+`, "$0 + 1")
	o.edit("fsm/compatibility.go", `return map\[uint16\]layout\{`,
		fmt.Sprintf("$0 %d: {199, %d, TableNotes, %q},", fsm.LatestVersion, lastSection, hash))
	o.edit("fsm/version.sum", `fsm\.state\.dispatch \w+`, "fsm.state.dispatch changed")

	o.files["fsm/note.go"] = o.read("internal/test/fsmedit/testdata/note.go")
	o.files["fsm/note_test.go"] = o.read("internal/test/fsmedit/testdata/note_test.go")
	o.edit("fsm/watch.go", `\ttableCount\n`, "TableNotes\n$0")
	o.edit("fsm/tables.go", `type tables struct \{`, "$0 notes []string")
	o.edit("fsm/tables.go", `\n\}\n\nfunc newTables`,
		fmt.Sprintf("\n{section: %d, persist: (*tables).persistNotes, restore: (*loader).restoreNote},$0", lastSection+1))
	o.edit("fsm/command.go", `commandType\{\n\t1:`, `commandType{200: command[PutNote]("put-note"), 1:`)

	o.edit("api/task.go", `type Task struct \{`, "$0 Colour string `json:\",omitempty\"`")
	o.edit("fsm/eligibility.go", `(type SetEligibility struct \{\s+Node +string)`, "$1 `json:\"Machine\"`")
	o.edit("fsm/secret.go", `(?s)(type Secret struct \{.*?Versions +\S+)`, "$1 `json:\"History\"`")
	o.edit("fsm/migrations.go", `\n\}\n$`, "\nnextStep,$0")

	o.edit("fsm/command.go", `func \(s \*state\) dispatch\(c \*Command\) Result \{`,
		`$0 if b, ok := c.Body.(*SetEligibility); ok && s.fsmVersion == LatestVersion { b.Reason += "!" }`)
	return o.write()
}

// overlay holds the edited files, by their paths in the repository.
type overlay struct {
	t     *testing.T
	root  string
	files map[string]string
}

func (o overlay) read(file string) string {
	if text, ok := o.files[file]; ok {
		return text
	}
	text, err := os.ReadFile(filepath.Join(o.root, file))
	if err != nil {
		o.t.Fatal(err)
	}
	return string(text)
}

func (o overlay) edit(file, pattern, replacement string) {
	re, text := regexp.MustCompile(pattern), o.read(file)
	if n := len(re.FindAllString(text, -1)); n != 1 {
		o.t.Fatalf("%s must match once in %s, but matches %d times", pattern, file, n)
	}
	o.files[file] = re.ReplaceAllString(text, replacement)
}

func (o overlay) write() string {
	dir := o.t.TempDir()
	save := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			o.t.Fatal(err)
		}
		return path
	}
	copies := map[string]string{}
	for file, text := range o.files {
		copies[filepath.Join(o.root, file)] = save(strings.ReplaceAll(file, "/", "-"), []byte(text))
	}
	config, _ := json.Marshal(map[string]any{"Replace": copies}) // never fails
	return save("overlay.json", config)
}
