package httpio

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"
)

// ServeDuring runs a server for one operation. stop closes all connections and waits for the handler, which is never
// called afterward.
func ServeDuring(ctx context.Context, server *http.Server, listener net.Listener) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var open sync.RWMutex // requests hold it for reading, and stop takes it for good
	handler := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !open.TryRLock() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		defer open.RUnlock()
		handler.ServeHTTP(w, r)
	})
	server.BaseContext = func(net.Listener) context.Context { return ctx }
	server.ReadHeaderTimeout = time.Minute
	server.MaxHeaderBytes = 8 << 10
	server.ErrorLog = log.New(io.Discard, "", 0)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // The client notices a failure.
	return func() {
		cancel()
		server.Close()
		serving.Wait()
		open.Lock()
	}
}
