package docker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"cube/client/driver/transcript"
)

func TestLogCursor(t *testing.T) {
	record := func(s transcript.Stream, second int64, text string) transcript.Record {
		return transcript.Record{Stream: s, At: time.Unix(second, 0), Text: []byte(text)}
	}
	const out, other = transcript.Stdout, transcript.Stderr
	log := []transcript.Record{
		record(out, 1, "a"), record(out, 1, "a"), record(other, 3, "b\n"), record(out, 1, "a\n"),
		record(out, 2, "c\n"), record(out, 2, "c\n"), record(out, 4, "d\n"), record(out, 5, "e\n"),
	}
	var got strings.Builder
	read := func(c *logCursor, records []transcript.Record, complete bool) error {
		return c.resume(func(fn func(transcript.Record) error) (err error) {
			for i := 0; i < len(records) && err == nil; i++ {
				err = fn(records[i])
			}
			return err
		}, complete, func(r transcript.Record) error {
			if r.Stream == transcript.Gap {
				got.WriteString("GAP")
			}
			got.Write(r.Text)
			return nil
		})
	}
	for n := range log {
		got.Reset()
		c := &logCursor{}
		err := errors.Join(read(c, log[:n], true), read(c, log[:n], true), read(c, log, true))
		if want := "aab\na\nc\nc\nd\ne\n"; err != nil || got.String() != want {
			t.Errorf("resuming after %d records: %q, %v, want %q", n, &got, err, want)
		}
	}
	got.Reset()
	c := &logCursor{}
	c.advance(log[4])
	if err := read(c, log[7:], false); !errors.Is(err, errPastCursor) {
		t.Errorf("a window after the cursor returns %v", err)
	}
	if err := read(c, log[7:], true); err != nil || got.String() != "GAPe\n" {
		t.Errorf("after a rotation: %q, %v, want a gap and the last line", &got, err)
	}
}
