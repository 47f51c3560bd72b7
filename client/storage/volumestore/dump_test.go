package volumestore

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func printing(out, complaint string, code int) DumpFunc {
	return func(_ context.Context, stdout, stderr io.Writer) (int, error) {
		io.WriteString(stdout, out)
		io.WriteString(stderr, complaint)
		return code, nil
	}
}

func TestDumpFailures(t *testing.T) {
	redact := strings.NewReplacer("hunter2", "***").Replace
	wantError(t, dump(t.Context(), io.Discard, redact, printing("half", "hello\nwrong: hunter2\n", 2)),
		"exit code 2: wrong: ***")
	wantError(t, dump(t.Context(), io.Discard, redact, printing("", "", 0)), "empty")
}

// stalled is a writer that takes nothing before a given time.
type stalled time.Time

func (s stalled) Write(p []byte) (int, error) {
	time.Sleep(time.Until(time.Time(s)))
	return len(p), nil
}

func TestDumpThatEndsInAStallIsDoubtful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for size, doubtful := range map[int]bool{20 << 20: false, 65 << 20: true, 70 << 20: false} {
			err := dump(t.Context(), stalled(time.Now().Add(time.Hour)), nil,
				printing(strings.Repeat("x", size), "", 0))
			if (err != nil) != doubtful {
				t.Errorf("%d bytes: %v", size, err)
			}
		}
	})
}
