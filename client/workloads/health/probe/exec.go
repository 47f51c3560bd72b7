package probe

import (
	"context"
	"errors"
	"strings"
	"sync"

	"cube/api"
)

// probeExec runs the check's command. If the command fails, the error contains the first line of its output, because
// programs such as pg_isready print the problem there.
func probeExec(ctx context.Context, c *api.Check, run Exec) error {
	if run == nil {
		return errors.New("the instance does not support running commands")
	}
	var out headBuffer
	code, err := run(ctx, c.Command, &out)
	switch {
	case err != nil:
		return err
	case code == 0:
		return nil
	}
	text := api.ExitText(code, 0)
	if line := out.firstLine(); line != "" {
		text += ": " + line
	}
	return errors.New(text)
}

// headBuffer keeps the first maxBody bytes that are written to it. It is safe for concurrent use.
type headBuffer struct {
	mu   sync.Mutex // guards kept
	kept []byte
}

func (h *headBuffer) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if remaining := maxBody - len(h.kept); remaining > 0 {
		h.kept = append(h.kept, p[:min(remaining, len(p))]...)
	}
	return len(p), nil
}

// firstLine returns the first nonempty line.
func (h *headBuffer) firstLine() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	for text := range strings.Lines(string(h.kept)) {
		if oneLine(text) != "" {
			return text
		}
	}
	return ""
}
