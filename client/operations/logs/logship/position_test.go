package logship

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/client/driver/transcript"
	"cube/internal/lib/background"
)

// fixedLog is a log with arbitrary timestamps, which a program can't produce because the clock never goes backward.
type fixedLog struct {
	lines  string // words of the form TEXT@MINUTES, relative to start
	start  time.Time
	exited bool
}

func (f fixedLog) Logs(ctx context.Context, _ api.ID, r api.LogRequest) (io.ReadCloser, error) {
	return background.Pipe(ctx, func(ctx context.Context, w *io.PipeWriter) error {
		response := transcript.NewResponse(w, r)
		for word := range strings.FieldsSeq(f.lines) {
			text, minutes, _ := strings.Cut(word, "@")
			offset, err := time.ParseDuration(minutes + "m")
			if err != nil {
				return fmt.Errorf("invalid line %q", word)
			}
			record := transcript.Record{Stream: transcript.Stdout, At: f.start.Add(offset), Text: []byte(text + "\n")}
			if err := response.Add(record); err != nil {
				return err
			}
		}
		if r.Follow && !f.exited {
			<-ctx.Done()
		}
		return ctx.Err()
	}), nil
}

func TestClockIsSetBackWhileAgentIsDown(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		exited              bool
		want                []string
	}{
		{"not rotated", "a@-9 b@-5", "a@-9 b@-5 c@-7 d@-1", false, []string{"c", "d"}},
		{"not rotated, clock still behind", "a@50 b@60", "a@50 b@60 c@-1", false, []string{"c"}},
		{"rotated", "a@-9 b@-5", "c@-7 d@-1", false, []string{gapText, "c", "d"}},
		{"rotated, same timestamp", "a@-9 b@-5", "c@-7 d@-5 e@-1", false, []string{gapText, "c", "d", "e"}},
		{"rotated, clock still behind", "a@50 b@60", "c@-2 d@-1", false, []string{gapText, "c", "d"}},
		{"rotated and exited", "a@-9 b@-5", "c@-7", true, []string{gapText, "c"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				positions, start := filepath.Join(t.TempDir(), "positions"), time.Now()
				ship := func(log fixedLog) *inbox {
					b := &inbox{}
					s := b.ship(t, positions)
					s.Track(1, 1, log, Labels{})
					time.Sleep(batchDelay)
					s.Stop()
					return b
				}
				ship(fixedLog{c.before, start, false}).want(t, 0, "a", "b")
				ship(fixedLog{c.after, start, c.exited}).want(t, 0, c.want...)
			})
		})
	}
}
