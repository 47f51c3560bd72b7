package logmerge

import (
	"bytes"
	"io"

	"cube/api"
)

// copyLog is like io.Copy, but strips api.LogGap lines and invokes the callback for each one. This keeps gap notices
// from reaching programs that parse the output. Partial lines are copied immediately unless they could be the start of
// a gap notice.
func copyLog(to io.Writer, from io.Reader, gap func()) (int64, error) {
	f := &gapFilter{to: to, gap: gap}
	n, err := io.Copy(f, from)
	if err == nil && len(f.held) > 0 {
		_, err = to.Write(f.held)
	}
	return n, err
}

type gapFilter struct {
	to     io.Writer
	gap    func()
	held   []byte // held buffers a partial line that may turn out to be an api.LogGap notice.
	inLine bool   // true if part of the current line has already been written
}

func (f *gapFilter) Write(b []byte) (int, error) {
	text := append(f.held, b...)
	f.held = nil
	var from, end int // text[from:end] has not been written yet
	for line := range bytes.Lines(text) {
		if f.inLine || !bytes.HasPrefix([]byte(api.LogGap), line) {
			end += len(line)
			f.inLine = line[len(line)-1] != '\n'
			continue
		}
		if len(line) < len(api.LogGap) {
			f.held = line
			break
		}
		if _, err := f.to.Write(text[from:end]); err != nil {
			return 0, err
		}
		f.gap()
		end += len(line)
		from = end
	}
	_, err := f.to.Write(text[from:end])
	return len(b), err
}
