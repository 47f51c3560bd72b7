//go:build integration

package e2e

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// target is an HTTP/1.1 client for one URL. Unlike http.Transport, it never sends a request twice, so it can't hide a
// failure. It is safe for concurrent use.
type target struct {
	from          network
	address, host string
	path          string      // must contain "?"
	header        string      // additional lines, each ending with CRLF
	tls           *tls.Config // nil for plain HTTP

	mu   sync.Mutex
	idle []*keptConn // most recently used last
}

type keptConn struct {
	net.Conn
	reader *bufio.Reader
	usedAt time.Time
}

// answer is the outcome of a request.
type answer struct {
	id, method, address string
	began, ended        time.Time
	status              int
	text                string
	cookie              string
	err                 error // nil only for status 200 with the right content
	stalled             bool  // the test itself was held up during the request

	// The instance reports these for /work.
	Instance, ID, Body string
	Header             http.Header
}

func (a *answer) took() time.Duration { return a.ended.Sub(a.began) }

func (a *answer) String() string {
	return fmt.Sprintf("%s %s to %s, after %s: instance %q, error %v", a.began.Format("15:04:05.000"), a.method,
		a.address, a.took().Round(time.Millisecond), a.Instance, a.err)
}

// ask sends a request and closes the connection.
func (to *target) ask(method string) *answer {
	defer to.closeIdle()
	return to.send(method, rand.Text())
}

// must is like ask, but stops the test if the request fails.
func (to *target) must(t *testing.T, method string) *answer {
	t.Helper()
	a := to.ask(method)
	if a.err != nil {
		t.Fatalf("%s%s: %s", to.host, to.path, a)
	}
	return a
}

// send sends a request and keeps the connection for the next one.
func (to *target) send(method, id string) *answer {
	a := &answer{id: id, method: method, address: to.address, began: time.Now()}
	body := ""
	if method == http.MethodPost {
		body = "order " + id
	}
	a.err = to.roundTrip(a, body)
	a.ended = time.Now()
	if a.err != nil {
		return a
	}
	switch {
	case a.status != http.StatusOK:
		a.err = fmt.Errorf("status %d: %.300q", a.status, a.text)
	case strings.Contains(to.path, "/work"):
		if json.Unmarshal([]byte(a.text), a) != nil || a.ID != id || a.Body != body {
			a.err = fmt.Errorf("not the response to request %s: %.300q", id, a.text)
		}
	}
	return a
}

func (to *target) roundTrip(a *answer, body string) error {
	conn, err := to.connection()
	if err != nil {
		return err
	}
	conn.usedAt = time.Now()
	conn.SetDeadline(time.Now().Add(2 * patience))
	_, sendErr := fmt.Fprintf(conn, "%s %s&id=%s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %d\r\n\r\n%s",
		a.method, to.path, a.id, to.host, to.header, len(body), body)
	response, err := http.ReadResponse(conn.reader, nil) // A rejection can arrive even if sending failed.
	if err != nil {
		conn.Close()
		return errors.Join(sendErr, err)
	}
	text, err := io.ReadAll(response.Body)
	a.status = response.StatusCode
	a.text = string(text)
	a.cookie, _, _ = strings.Cut(response.Header.Get("Set-Cookie"), ";")
	if err != nil || response.Close {
		conn.Close()
		return err
	}
	to.mu.Lock()
	defer to.mu.Unlock()
	to.idle = append(to.idle, conn)
	return nil
}

// connection returns a connection that was used or opened recently. The edge may close idle connections, even new ones
// if the test stalls.
func (to *target) connection() (*keptConn, error) {
	for {
		conn := to.popIdle()
		if conn == nil {
			start := time.Now()
			opened, err := to.from.dial(context.Background(), "tcp", to.address)
			if err != nil {
				return nil, err
			}
			if to.tls != nil {
				opened = tls.Client(opened, to.tls)
			}
			conn = &keptConn{opened, bufio.NewReader(opened), start}
		}
		if time.Since(conn.usedAt) < 3*time.Second {
			return conn, nil
		}
		conn.Close()
	}
}

func (to *target) popIdle() (conn *keptConn) {
	to.mu.Lock()
	defer to.mu.Unlock()
	if n := len(to.idle); n > 0 {
		conn = to.idle[n-1]
		to.idle = to.idle[:n-1]
	}
	return conn
}

func (to *target) closeIdle() {
	for conn := to.popIdle(); conn != nil; conn = to.popIdle() {
		conn.Close()
	}
}
