package cubetest

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"cube/api"
)

// watchMessage is a message from /v1/watch.
type watchMessage struct {
	Sub   int
	Body  json.RawMessage
	Stale bool
	Lines []json.RawMessage
	End   bool
	Error api.Error
}

func (m watchMessage) String() string {
	return fmt.Sprintf("body=%s stale=%v lines=%s end=%v error=%s: %s", string(m.Body), m.Stale, m.Lines, m.End,
		m.Error.Code, m.Error.Message)
}

// tab is a client of /v1/watch that records everything it receives.
type tab struct {
	c      *Cluster
	conn   *websocket.Conn
	closed chan struct{}

	mu       sync.Mutex
	messages map[int][]watchMessage // by Sub
	bytes    int
}

func (c *Cluster) dialWatch(a *Agent, options websocket.DialOptions) (*websocket.Conn, *http.Response, error) {
	options.HTTPClient = &http.Client{Transport: bearer{c, a.IP + ":5555", ""}}
	return websocket.Dial(context.Background(), "ws://cube/v1/watch", &options)
}

// connectTab opens a socket, but neither writes nor reads.
func (c *Cluster) connectTab(a *Agent) *tab {
	c.t.Helper()
	conn, _, err := c.dialWatch(a, websocket.DialOptions{})
	if err != nil {
		c.t.Fatal(err)
	}
	conn.SetReadLimit(-1)
	c.t.Cleanup(func() { conn.CloseNow() })
	return &tab{c: c, conn: conn, closed: make(chan struct{}), messages: map[int][]watchMessage{}}
}

// openTab authenticates and subscribes to the paths, numbered from 1. Paths with "follow" or "tail" are streams.
func (c *Cluster) openTab(a *Agent, token string, paths ...string) *tab {
	t := c.connectTab(a)
	go t.record()
	t.send(`{"Token":%q}`, token)
	for i, path := range paths {
		t.send(`{"Sub":%d,"Path":%q,"Stream":%v}`, i+1, path,
			strings.Contains(path, "follow") || strings.Contains(path, "tail"))
	}
	return t
}

// send ignores errors, because the server may already have closed the socket.
func (t *tab) send(format string, args ...any) {
	_ = t.conn.Write(context.Background(), websocket.MessageText, fmt.Appendf(nil, format, args...))
}

func (t *tab) record() {
	defer close(t.closed)
	for {
		kind, data, err := t.conn.Read(context.Background())
		if err != nil {
			return
		}
		var m watchMessage
		header, compressed, _ := bytes.Cut(data, []byte("\n"))
		err = json.Unmarshal(header, &m)
		if err == nil && kind == websocket.MessageBinary {
			var r io.Reader
			r, err = gzip.NewReader(bytes.NewReader(compressed))
			if err == nil {
				m.Body, err = io.ReadAll(r)
			}
		}
		if err != nil {
			t.c.t.Errorf("invalid message %.200q: %v", data, err)
		}
		t.mu.Lock()
		t.messages[m.Sub] = append(t.messages[m.Sub], m)
		t.bytes += len(data)
		t.mu.Unlock()
	}
}

func (t *tab) received(sub int) []watchMessage {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.messages[sub]
}

// shows waits until the latest message of a subscription contains want, and returns how long that took.
func (t *tab) shows(sub int, want string, within time.Duration) time.Duration {
	t.c.t.Helper()
	return t.c.Eventually(fmt.Sprintf("%q on subscription %d", want, sub), within, func(context.Context) error {
		all := t.received(sub)
		if latest := all[max(0, len(all)-1):]; !strings.Contains(fmt.Sprint(latest), want) {
			return fmt.Errorf("got %.2000v", fmt.Sprint(latest))
		}
		return nil
	})
}

func (t *tab) closes(within time.Duration) {
	t.c.t.Helper()
	select {
	case <-t.closed:
	case <-time.After(within):
		t.c.t.Fatalf("the socket is still open after %s", within)
	}
}
