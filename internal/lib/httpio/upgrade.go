package httpio

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"

	"cube/api"
)

// ProtocolRepository is the upgrade protocol with which the leader lends a backup repository to a node.
const ProtocolRepository = "cube-repository/1"

// ForwardUpgrade forwards an upgrade response and then proxies data in both directions. It returns when either side
// closes the connection or the request context is done.
func ForwardUpgrade(w http.ResponseWriter, r *http.Request, resp *http.Response) {
	stream, ok := resp.Body.(io.ReadWriteCloser)
	if !ok {
		resp.Body.Close()
		WriteError(w, api.Errorf(api.CodeInternal, "%s: failed to forward the %.40q connection upgrade", r.URL.Path,
			resp.Header.Get("Upgrade")))
		return
	}
	Upgrade(w, r, resp.Header.Get("Upgrade"), stream)
}

// WantsUpgrade reports whether r is an upgrade request and, if so, returns the requested protocol.
func WantsUpgrade(r *http.Request) (protocol string, ok bool) {
	protocol = r.Header.Get("Upgrade")
	return protocol, protocol == ProtocolExec || protocol == ProtocolRepository
}

// Upgrade switches r's connection to the given protocol and splices it to stream.
func Upgrade(w http.ResponseWriter, r *http.Request, protocol string, stream io.ReadWriteCloser) {
	if s, err := WebSocketFrom(r); err == nil { // see WithExecWebSocket
		s.relayExec(r.Context(), stream)
		return
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		stream.Close()
		WriteError(w, api.Errorf(api.CodeInternal, "failed to upgrade the connection: %w", err))
		return
	}
	head := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n\r\n"
	if _, err := io.WriteString(conn, head); err != nil {
		stream.Close()
		conn.Close()
		return // the client has disconnected
	}
	Splice(r.Context(), &hijacked{conn, buffered.Reader}, stream)
}

// hijacked wraps a connection hijacked from the HTTP server, along with any data the server has already buffered.
type hijacked struct {
	net.Conn
	in *bufio.Reader
}

func (h *hijacked) Read(p []byte) (int, error) { return h.in.Read(p) }

const (
	// BulkBuffer is the size of the pieces in which much data should cross a session. Each piece costs several system
	// calls and context switches.
	BulkBuffer = 256 << 10
	// bulkAfter is how many bytes a stream carries before it gets such a buffer.
	bulkAfter = 4 << 20
)

// Splice copies data in both directions until either side is closed or ctx is canceled. It then closes both sides.
func Splice(ctx context.Context, a, b io.ReadWriteCloser) {
	closeBoth := func() { a.Close(); b.Close() }
	stop := context.AfterFunc(ctx, closeBoth)
	defer stop()
	var copying sync.WaitGroup
	for _, pair := range [][2]io.ReadWriteCloser{{a, b}, {b, a}} {
		copying.Go(func() {
			defer closeBoth()
			// Errors can be ignored because both sides will see the connection close.
			// The wrappers hide ReadFrom and WriteTo, which would make CopyBuffer ignore its buffer.
			to, from := struct{ io.Writer }{pair[0]}, struct{ io.Reader }{pair[1]}
			if _, err := io.CopyN(to, from, bulkAfter); err == nil {
				_, _ = io.CopyBuffer(to, from, make([]byte, BulkBuffer))
			}
		})
	}
	copying.Wait()
}
