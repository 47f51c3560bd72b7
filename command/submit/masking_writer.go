package submit

import (
	"bytes"
	"io"
	"slices"
	"strings"

	"cube/api"
)

// minMasked is the length of the shortest value that is masked. Shorter ones appear by chance.
const minMasked = 6

// maskingWriter hides sensitive values in a program's output, line by line.
type maskingWriter struct {
	out     io.Writer
	mask    *strings.Replacer
	pending []byte // the incomplete last line
}

func newMaskingWriter(out io.Writer, values map[string]string) *maskingWriter {
	var lines, pairs []string
	for _, value := range values {
		lines = append(lines, strings.Split(value, "\n")...)
	}
	slices.SortFunc(lines, func(a, b string) int { return len(b) - len(a) }) // One value can contain another.
	for _, line := range lines {
		if len(line) >= minMasked {
			pairs = append(pairs, line, api.RedactedValue)
		}
	}
	return &maskingWriter{out: out, mask: strings.NewReplacer(pairs...)}
}

func (w *maskingWriter) Write(p []byte) (int, error) {
	end := bytes.LastIndexByte(p, '\n') + 1
	if end > 0 {
		w.pending = append(w.pending, p[:end]...)
		w.flush()
	}
	w.pending = append(w.pending, p[end:]...)
	return len(p), nil
}

func (w *maskingWriter) flush() {
	_, _ = w.mask.WriteString(w.out, string(w.pending)) // A closed terminal must not fail the program.
	w.pending = w.pending[:0]
}
