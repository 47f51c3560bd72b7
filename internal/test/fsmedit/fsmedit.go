// Package fsmedit lets the upgrade tests build Cube with a state machine that doesn't exist yet.
package fsmedit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cube/fsm"
)

// NextVersion returns a file for 'go build -overlay' that freezes the current FSM version and adds another. That has
// new formats and a new rule: it appends an exclamation mark to the reason for a node's eligibility. The calling test
// must be in a package directly below internal.
func NextVersion(t *testing.T) string {
	current := strings.Fields(strings.NewReplacer(".", " ", "-", " ").Replace(fsm.StateVersion(fsm.LatestVersion)))
	return overlay(t, map[string]string{
		`const LatestVersion uint16 = \d+`: "$0 + 1",
		`entryFormat += \d+`:               "$0 + 1",
		`snapshotFormat += \d+`:            "$0 + 1",
		`func \(s \*state\) dispatch\(c \*Command\) Result \{`: fmt.Sprintf(
			`$0 if b, ok := c.Body.(*SetEligibility); ok && s.fsmVersion >= %d { b.Reason += "!" }`,
			fsm.LatestVersion+1),
		`func formatsOf\(version uint16\) formats \{`: fmt.Sprintf(
			"$0 if max(version, 1) == %s { return formats{%s, %s, %q} }",
			current[0], current[1], current[2], current[3]),
		`fsm\.state\.dispatch \w+`: "fsm.state.dispatch changed", // in version.sum
	})
}

// overlay edits copies of the files of package fsm. edits maps regular expressions to their replacements.
func overlay(t *testing.T, edits map[string]string) string {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	source, err := filepath.Abs("../../../fsm")
	check(err)
	files, err := filepath.Glob(filepath.Join(source, "*.*"))
	check(err)
	dir := t.TempDir()
	copies := map[string]string{}
	applied := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(err)
		for pattern, replacement := range edits {
			if re := regexp.MustCompile(pattern); re.Match(text) {
				text = re.ReplaceAll(text, []byte(replacement))
				copies[file] = filepath.Join(dir, filepath.Base(file))
				check(os.WriteFile(copies[file], text, 0o600))
				applied++
			}
		}
	}
	if applied != len(edits) {
		t.Fatalf("each of these edits must match one file in fsm, but there are %d matches: %q", applied, edits)
	}
	config, err := json.Marshal(map[string]any{"Replace": copies})
	check(err)
	path := filepath.Join(dir, "overlay.json")
	check(os.WriteFile(path, config, 0o600))
	return path
}
