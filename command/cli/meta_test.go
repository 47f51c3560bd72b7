package cli

import (
	"io"
	"testing"
)

func TestFileIsNotATerminal(t *testing.T) {
	m := NewMeta(nil, io.Discard, io.Discard)
	if m.IsTerminal() {
		t.Error("io.Discard passes for a terminal")
	}
}
