package rest

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"

	"cube/api"
)

// ForwardUpgrade forwards a response that upgrades the connection, followed by the data in both directions. It returns
// when either side closes the connection or the request context ends.
func ForwardUpgrade(w http.ResponseWriter, r *http.Request, resp *http.Response) {
	stream, ok := resp.Body.(io.ReadWriteCloser)
	if !ok {
		resp.Body.Close()
		writeError(w, api.Errorf(api.CodeInternal, "%s: cannot forward an upgrade to %.40q", r.URL.Path,
			resp.Header.Get("Upgrade")))
		return
	}
	upgrade(w, r, resp.Header.Get("Upgrade"), stream)
}

// WantsUpgrade reports whether a request asks to upgrade its connection, and to which protocol.
func WantsUpgrade(r *http.Request) (protocol string, ok bool) {
	protocol = r.Header.Get("Upgrade")
	return protocol, protocol == protocolExec
}

// upgrade upgrades the connection of a request and connects it to stream.
func upgrade(w http.ResponseWriter, r *http.Request, protocol string, stream io.ReadWriteCloser) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		stream.Close()
		writeError(w, api.Errorf(api.CodeInternal, "failed to upgrade the connection: %w", err))
		return
	}
	head := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n\r\n"
	if _, err := io.WriteString(conn, head); err != nil {
		stream.Close()
		conn.Close()
		return // the client has disconnected
	}
	splice(r.Context(), &hijacked{conn, buffered.Reader}, stream)
}

// hijacked is a connection taken over from the HTTP server, which may already have read some of its data.
type hijacked struct {
	net.Conn
	in *bufio.Reader
}

func (h *hijacked) Read(p []byte) (int, error) { return h.in.Read(p) }

// splice copies data in both directions until either side is closed or ctx is canceled. It then closes both sides.
func splice(ctx context.Context, a, b io.ReadWriteCloser) {
	closeBoth := func() { a.Close(); b.Close() }
	stop := context.AfterFunc(ctx, closeBoth)
	defer stop()
	var copying sync.WaitGroup
	for _, pair := range [][2]io.ReadWriteCloser{{a, b}, {b, a}} {
		copying.Go(func() {
			defer closeBoth()
			buffer := make([]byte, 32<<10)
			// Ignore the error, because both sides notice when the connection ends.
			_, _ = io.CopyBuffer(struct{ io.Writer }{pair[0]}, struct{ io.Reader }{pair[1]}, buffer)
		})
	}
	copying.Wait()
}
