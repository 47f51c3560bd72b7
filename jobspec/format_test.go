package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

// TestFormatLimitsItsOutput uses a file whose alignment would take 100 MB. Any viewer can ask a server to format one.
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
