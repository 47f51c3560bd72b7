package logship

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"time"
)

const (
	// maxSyslogMessage is below rsyslog's default limit of 8096 bytes. A server may parse the remainder of an oversized
	// message as a separate message, which would let an instance forge the labels.
	maxSyslogMessage = 8000
	// syslogElement is the ID of the structured data element. Cube has no enterprise number, so it uses the one that
	// RFC 5612 reserves for examples.
	syslogElement = "cube@32473"
	// syslogRefusalWait is how long to wait before using a new connection, in case the server closes it. A TLS 1.3
	// server rejects a client certificate only after the handshake, and a load balancer accepts connections even if it
	// has no backend.
	syslogRefusalWait = 500 * time.Millisecond
)

// syslogReceiver sends RFC 5424 messages with octet counting, as described in RFC 5425 and RFC 6587. Syslog has no
// acknowledgements, so a line counts as delivered once it has been written to an open connection.
type syslogReceiver struct {
	address string
	tls     *tls.Config // nil for plain TCP

	conn   net.Conn      // nil if not connected
	closed chan struct{} // closed when the connection has ended, after cause is set
	cause  error
}

func (s *syslogReceiver) send(ctx context.Context, lines []line) error {
	select {
	case <-s.closed: // The first write to a connection that the server has closed would succeed but lose its data.
		s.close()
	default:
	}
	if s.conn == nil {
		if err := s.connect(ctx); err != nil {
			return err
		}
	}
	conn := s.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	w := bufio.NewWriterSize(conn, 64<<10)
	for _, l := range lines {
		writeSyslog(w, l)
	}
	if err := w.Flush(); err != nil {
		s.close()
		return fmt.Errorf("failed to write to %s: %w", s.address, cmp.Or(ctx.Err(), err))
	}
	return nil
}

func (s *syslogReceiver) connect(ctx context.Context) error {
	dial := (&net.Dialer{}).DialContext
	if s.tls != nil {
		dial = (&tls.Dialer{Config: s.tls}).DialContext
	}
	conn, err := dial(ctx, "tcp", s.address)
	if err != nil {
		return err
	}
	closed := make(chan struct{})
	s.conn, s.closed = conn, closed
	go func() {
		defer close(closed)
		_, s.cause = io.Copy(io.Discard, conn)
	}()
	select {
	case <-closed:
		s.close()
		return fmt.Errorf("%s closed the connection: %w", s.address, cmp.Or(s.cause, io.EOF))
	case <-time.After(syslogRefusalWait):
		return nil
	}
}

func (s *syslogReceiver) close() {
	if s.conn != nil {
		s.conn.Close()
		<-s.closed
		s.conn, s.closed = nil, nil
	}
}

// writeSyslog writes a line as one or more messages. Write errors are reported when w is flushed.
func writeSyslog(w *bufio.Writer, l line) {
	const userInfo, userError = 14, 11 // facility * 8 + severity
	priority := userInfo
	if l.stream == stderr {
		priority = userError
	}
	from := l.labels
	part := ""
	if from.Part != "" {
		part = ` container="` + syslogValue(from.Part) + `"`
	}
	header := fmt.Sprintf(`<%d>1 %s %s %s - %s [%s namespace="%s" job="%s" task="%s" slot="%d" instance="%s"%s] `,
		priority, l.at.UTC().Format("2006-01-02T15:04:05.000000Z"), syslogField(from.Node, 255),
		syslogField(from.Job, 48), l.stream, syslogElement, syslogValue(from.Namespace), syslogValue(from.Job),
		syslogValue(from.Task), from.Slot, syslogValue(from.Instance), part)
	text := l.text
	for {
		first, rest := cutText(text, maxSyslogMessage-len(header))
		fmt.Fprintf(w, "%d %s%s", len(header)+len(first), header, first)
		text = rest
		if text == "" {
			return
		}
	}
}

// syslogField returns a header field, which must consist of 1 to limit printable ASCII characters.
func syslogField(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '_'
		}
		return r
	}, text)
	return cmp.Or(text[:min(len(text), limit)], "-")
}

// syslogValue returns a value for structured data. Valid names never contain characters that need escaping.
func syslogValue(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '"' || r == '\\' || r == ']' {
			return '_'
		}
		return r
	}, syslogField(text, 255))
}
