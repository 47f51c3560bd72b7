package watch

import (
	"bytes"
	"context"
	"net/url"
	"time"

	"cube/api"
)

const (
	batchDelay = 100 * time.Millisecond // how long to buffer lines, so that a busy log causes few repaints
	batchSize  = 64 << 10               // A batch of this size is sent without waiting.
)

// stream sends the lines of an NDJSON response in batches. While the client is busy, the handler's writes block, just
// as they would on a slow HTTP connection.
func (s *socket) stream(ctx context.Context, id uint32, target *url.URL) {
	chunks := make(chan []byte)
	var err error // set before chunks is closed
	go func() {
		defer close(chunks)
		unterminated := 0
		_, err = s.hub.get(ctx, s.caller, target, contentTypeNDJSON, func(p []byte) error {
			unterminated += len(p)
			if unterminated > maxBodySize {
				return api.Errorf(api.CodeTooLarge, "the stream has a line longer than %d MiB", maxBodySize>>20)
			}
			if end := bytes.LastIndexByte(p, '\n'); end >= 0 {
				unterminated = len(p) - end - 1
			}
			chunks <- bytes.Clone(p)
			return context.Cause(ctx)
		})
	}()
	var pending []byte
	var due <-chan time.Time
	for {
		select {
		case chunk, open := <-chunks:
			if !open {
				s.sendLines(ctx, id, pending)
				s.send(ctx, SubscriptionMessage{Sub: id, End: err == nil, Error: asError(err)})
				return
			}
			pending = append(pending, chunk...)
			if len(pending) >= batchSize {
				pending = s.sendLines(ctx, id, pending)
			} else if due == nil {
				due = time.After(batchDelay)
			}
		case <-due:
			pending = s.sendLines(ctx, id, pending)
			due = nil
		}
	}
}

// sendLines sends the complete lines in text and returns the rest.
func (s *socket) sendLines(ctx context.Context, id uint32, text []byte) (rest []byte) {
	end := bytes.LastIndexByte(text, '\n') + 1
	if end == 0 {
		return text
	}
	m := SubscriptionMessage{Sub: id}
	for line := range bytes.Lines(text[:end]) {
		if len(line) > 1 {
			m.Lines = append(m.Lines, line)
		}
	}
	if len(m.Lines) > 0 {
		s.send(ctx, m)
	}
	return bytes.Clone(text[end:])
}
