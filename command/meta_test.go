package command

import (
	"io"
	"testing"
)

func TestFileIsNotATerminal(t *testing.T) {
	m := newMeta(nil, io.Discard, io.Discard)
	if m.isTerminal() {
		t.Error("io.Discard passes for a terminal")
	}
}
