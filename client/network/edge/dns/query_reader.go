package dns

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/miekg/dns"
)

const headerSize = 12

var errQueryTooLarge = errors.New("the query is too large")

// queryReader checks queries before the DNS library unpacks them. A record that is full of compressed names would
// expand to 500 times its size.
type queryReader struct{ dns.Reader }

func newQueryReader(r dns.Reader) dns.Reader { return queryReader{r} }

func (r queryReader) ReadTCP(conn net.Conn, timeout time.Duration) ([]byte, error) {
	query, err := r.Reader.ReadTCP(&lengthCheckedConn{Conn: conn}, timeout)
	return cutUnlessPlain(query), err
}

func (r queryReader) ReadUDP(conn *net.UDPConn, timeout time.Duration) ([]byte, *dns.SessionUDP, error) {
	query, session, err := r.Reader.ReadUDP(conn, timeout)
	return cutUnlessPlain(query), session, err
}

// cutUnlessPlain cuts a query down to its header unless it is plain. The server then answers with a format error.
func cutUnlessPlain(query []byte) []byte {
	if len(query) <= headerSize || isPlain(query) {
		return query
	}
	return query[:headerSize]
}

// isPlain reports whether a query has one question, and no record other than an OPT (RFC 1035, section 4.1).
func isPlain(query []byte) bool {
	switch string(query[4:headerSize]) { // the number of questions, answers, authorities and additional records
	case "\x00\x01\x00\x00\x00\x00\x00\x00":
		return true
	case "\x00\x01\x00\x00\x00\x00\x00\x01":
		_, end, err := dns.UnpackDomainName(query, headerSize)
		record := query[min(end+4, len(query)):] // after the question's type and class
		if err != nil || len(record) < 3 {
			return false
		}
		return record[0] == 0 && binary.BigEndian.Uint16(record[1:]) == dns.TypeOPT // An OPT has an empty name.
	}
	return false
}

// lengthCheckedConn reads one query. It fails if the query announces more bytes than one can have over UDP, because the
// DNS library allocates them before they arrive.
type lengthCheckedConn struct {
	net.Conn
	checked bool
}

func (c *lengthCheckedConn) Read(p []byte) (int, error) {
	if c.checked {
		return c.Conn.Read(p)
	}
	c.checked = true
	n, err := io.ReadAtLeast(c.Conn, p, 2)
	if err == nil && binary.BigEndian.Uint16(p) > maxUDPSize {
		return 0, errQueryTooLarge
	}
	return n, err
}
