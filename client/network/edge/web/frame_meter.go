package web

import (
	"errors"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2/hpack"

	"cube/internal/lib/budget"
)

const (
	headerTableBytes = 4096 // HTTP/2's default
	pingFrameBytes   = 17
	// maxTrailerNames limits a Trailer header, because the stopped timers of a stream keep it for some seconds.
	maxTrailerNames = 512
	// lingerAfterReset is how long the charge for a canceled request lasts. Nothing tells when net/http lets go of it.
	lingerAfterReset = 100 * time.Millisecond
)

var errBadFrame = errors.New("invalid HTTP/2 frame")

// frameMeter follows the frames of an HTTP/2 connection, and charges the memory that net/http keeps for them.
// A handler can't do that, for three reasons:
//
//   - 25 bytes can expand to a request with 64 KiB of headers before the handler runs.
//   - net/http answers some requests without calling the handler.
//   - If a client doesn't read, the response stays in memory long after the handler has returned.
//
// net/http gets the same bytes, and decides what they mean. The meter is safe for concurrent use.
type frameMeter struct {
	account *budget.Account

	mu      sync.Mutex
	charged int64
	in, out frameScanner

	decoder      *hpack.Decoder
	block        headerBlock // the block that is arriving
	largestBlock int64       // encoded; the decoders' buffers keep their size

	streams     map[uint32]int64 // the cost of each open stream
	highest     uint32           // the highest stream ID so far
	streamsCost int64            // the total for open streams and those within lingerAfterReset
	body        int64            // bytes that no handler has read

	writing     bool
	replies     int64 // frames that arrived during a write, whose replies may wait behind it
	mostReplies int64 // net/http's queue keeps its size
}

// headerBlock is the head or the trailer of a request.
type headerBlock struct {
	encoded      int64
	listed       int64 // as SETTINGS_MAX_HEADER_LIST_SIZE counts
	unpaid       int64
	trailerNames int // bytes
}

func newFrameMeter(account *budget.Account) *frameMeter {
	m := &frameMeter{account: account, in: frameScanner{keepHeaders: true}, streams: map[uint32]int64{}}
	m.decoder = hpack.NewDecoder(headerTableBytes, m.addField)
	m.decoder.SetMaxStringLength(2 * maxHeaderBytes) // net/http has the exact limit.
	return m
}

// receive takes the client's next bytes after the preface. After an error, the connection must be closed.
func (m *frameMeter) receive(data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer m.charge()
	for f, rest := m.in.next(data); f != nil; f, rest = m.in.next(rest) {
		if m.writing {
			m.replies++
			m.mostReplies = max(m.mostReplies, m.replies)
		}
		switch f.kind {
		case frameData:
			m.body = min(m.body+int64(f.length), maxUnreadBody)
		case frameReset:
			m.reset(f.stream)
		case frameHeaders, frameContinuation:
			if err := m.decode(f); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *frameMeter) decode(f *frame) error {
	if f.kind == frameHeaders {
		m.block = headerBlock{unpaid: streamBytes}
		if !f.has(flagEndStream) {
			m.block.unpaid += bodyChunkBytes
		}
	}
	fields, ok := f.fields()
	if !ok {
		return errBadFrame
	}
	if _, err := m.decoder.Write(fields); err != nil {
		return err
	}
	if m.block.trailerNames > maxTrailerNames {
		return errBadFrame
	}
	m.block.encoded += int64(len(fields))
	m.largestBlock = max(m.largestBlock, m.block.encoded)
	m.highest = max(m.highest, f.stream)
	m.streams[f.stream] += m.block.unpaid
	m.streamsCost += m.block.unpaid
	m.block.unpaid = 0
	if f.has(flagEndHeaders) {
		return m.decoder.Close()
	}
	return nil
}

// addField estimates what budget.HeaderBytes would say of the parsed request.
func (m *frameMeter) addField(f hpack.HeaderField) {
	if m.block.listed > maxHeaderBytes+headerTableBytes { // net/http has stopped keeping them.
		return
	}
	m.block.listed += int64(f.Size())
	cost := len(f.Name) + len(f.Value) + budget.FieldBytes
	switch f.Name {
	case ":path":
		cost += (budget.URLCopies - 1) * len(f.Value)
	case "trailer": // Each name in it becomes a field.
		cost += strings.Count(f.Value, ",") * budget.FieldBytes
		m.block.trailerNames += len(f.Value)
	}
	m.block.unpaid += int64(cost)
}

func (m *frameMeter) lastStream() uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.highest
}

// beginWrite must be followed by endWrite.
func (m *frameMeter) beginWrite() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writing = true
}

// endWrite takes the bytes that were sent to the client.
func (m *frameMeter) endWrite(data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writing = false
	// net/http sends queued replies before other frames. Assume that each has the size of a PING frame.
	sentReplies := int64(len(data)/pingFrameBytes + 1)
	m.replies = max(0, m.replies-sentReplies)
	for f, rest := m.out.next(data); f != nil; f, rest = m.out.next(rest) {
		canEnd := f.kind == frameData || f.kind == frameHeaders
		switch {
		case f.kind == frameReset:
			m.reset(f.stream)
		case canEnd && f.has(flagEndStream):
			m.streamsCost -= m.streams[f.stream]
			delete(m.streams, f.stream)
		}
	}
	m.charge()
}

// reset ends a stream whose handler may not have noticed yet, or not even have started. m.mu must be held.
func (m *frameMeter) reset(stream uint32) {
	cost, open := m.streams[stream]
	if !open {
		return
	}
	delete(m.streams, stream)
	time.AfterFunc(lingerAfterReset, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.streamsCost -= cost
		m.charge()
	})
}

// readBody says that a handler has read n bytes of a body.
func (m *frameMeter) readBody(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.body = max(0, m.body-int64(n))
	m.charge()
}

// charge brings the account up to date. m.mu must be held.
func (m *frameMeter) charge() {
	const decoderCopies = 4 // The meter and net/http each have a decoder, whose buffer grows by doubling.
	const replyBytes = 100
	if m.streamsCost == 0 {
		m.body = 0 // net/http has dropped what nobody read.
	}
	bytes := m.streamsCost + m.body + decoderCopies*m.largestBlock + replyBytes*m.mostReplies
	if bytes != m.charged {
		m.account.Add(bytes - m.charged)
		m.charged = bytes
	}
}
