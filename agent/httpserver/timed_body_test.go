package httpserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAttackTrickledRequestBody(t *testing.T) {
	const size, pause = 20, 29 * time.Second
	for request, want := range map[string]time.Duration{
		"POST /v1/images":                 bodyTimeout,
		"PUT /v1/images/uploads/sha256:0": chunkTimeout,
		"PUT /v1/operator/snapshot":       size * pause,
	} {
		synctest.Test(t, func(t *testing.T) {
			client, conn := net.Pipe()
			defer client.Close()
			var sender sync.WaitGroup
			defer sender.Wait()
			defer conn.Close()
			sender.Go(func() {
				_, err := fmt.Fprintf(client, "%s HTTP/1.1\r\nHost: cube\r\nContent-Length: %d\r\n\r\n", request, size)
				for n := 0; n < size && err == nil; n++ {
					time.Sleep(pause)
					_, err = io.WriteString(client, "x")
				}
			})
			r, err := http.ReadRequest(bufio.NewReader(conn))
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			_, err = io.ReadAll(newTimedBody(deadlineWriter{Conn: conn}, r))
			if got := time.Since(began); got != want || (err == nil) != (want == size*pause) {
				t.Errorf("%s: ended after %s with error %v, want %s", request, got, err, want)
			}
		})
	}
}

// deadlineWriter is a response writer that passes deadlines on to its connection, as net/http's does.
type deadlineWriter struct{ net.Conn }

func (deadlineWriter) Header() http.Header { return nil }
func (deadlineWriter) WriteHeader(int)     {}
