package submit

import (
	"bytes"
	"io"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"cube/command/cli"
)

// maxBuildLog bounds what is kept of a build's output. The error is at the end.
const maxBuildLog = 1 << 20

// buildLog holds Docker's output back in a brief session, until it is known whether the build has failed.
type buildLog struct {
	s    *cli.Session
	text []byte
}

func (l *buildLog) Write(p []byte) (int, error) {
	l.text = append(l.text, p...)
	if len(l.text) > 2*maxBuildLog {
		l.text = bytes.Clone(l.text[len(l.text)-maxBuildLog:])
	}
	written := strings.TrimSpace(ansi.Strip(string(p)))
	if last := written[strings.LastIndexAny(written, "\r\n")+1:]; last != "" {
		l.s.LogRoutine("%s", last)
	}
	return len(p), nil
}

// release prints what was held back.
func (l *buildLog) release(w io.Writer) { _, _ = w.Write(l.text) }
