//go:build long

package micro

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
)

// TestInstructions needs valgrind.
func TestInstructions(t *testing.T) {
	var out bytes.Buffer
	cfg := Config{Count: 2, Time: "10x", Only: regexp.MustCompile("^Diff$"), Instructions: true}
	if err := Run(t.Context(), cfg, &out); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(out.String(), "instructions/op"); n != 2 {
		t.Errorf("%d lines in:\n%s", n, out.String())
	}
}
