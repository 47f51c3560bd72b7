package jobs

import (
	"strings"
	"testing"

	"cube/api"
)

func TestFilesFitTheMachine(t *testing.T) {
	for _, c := range []struct {
		lines   int
		machine int64
		want    api.Code
	}{{10_000, 1e9, ""}, {20_000, 1e9, api.CodeTooLarge}, {20_000, 2e9, ""}} {
		f := api.SubmittedFile{Source: strings.Repeat("key = \"a value\"\n", c.lines), FileName: "f.hcl"}
		if _, err := checkFileSize(f, c.machine); api.CodeOf(err) != c.want {
			t.Errorf("%d lines with %d bytes of memory: got %v", c.lines, c.machine, err)
		}
	}
}
