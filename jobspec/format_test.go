package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

// TestFormatLimitsItsOutput uses a file that would grow to 100 MB when aligned. The limit matters because any viewer
// can ask a server to format a file.
func TestFormatLimitsItsOutput(t *testing.T) {
	var src strings.Builder
	src.WriteString(strings.Repeat("k", 100_000) + " = 1\n")
	for i := range 1000 {
		fmt.Fprintf(&src, "a%d = 1\n", i)
	}
	out, err := Format([]byte(src.String()), "wide.hcl")
	if api.CodeOf(err) != api.CodeTooLarge {
		t.Errorf("got %d bytes and the error %v, want a refusal", len(out), err)
	}
}
