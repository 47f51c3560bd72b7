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
	const request = "PUT /v1/images/uploads/sha256:0"
	for step, want := range map[int]time.Duration{1: bodyTimeout, bodyChunk: size * pause} {
		synctest.Test(t, func(t *testing.T) {
			client, conn := net.Pipe()
			defer client.Close()
			var sender sync.WaitGroup
			defer sender.Wait()
			defer conn.Close()
			sender.Go(func() {
				_, err := fmt.Fprintf(client, "%s HTTP/1.1\r\nHost: cube\r\nContent-Length: %d\r\n\r\n", request,
					size*step)
				for n := 0; n < size && err == nil; n++ {
					time.Sleep(pause)
					_, err = client.Write(make([]byte, step))
				}
			})
			r, err := http.ReadRequest(bufio.NewReader(conn))
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			_, err = io.ReadAll(newTimedBody(deadlineWriter{Conn: conn}, r))
			if got := time.Since(began); got != want || (err == nil) != (want == size*pause) {
				t.Errorf("%d bytes at a time: ended after %s with error %v, want %s", step, got, err, want)
			}
		})
	}
}

// deadlineWriter is a response writer that passes deadlines on to its connection, as net/http's does.
type deadlineWriter struct{ net.Conn }

func (deadlineWriter) Header() http.Header { return nil }
func (deadlineWriter) WriteHeader(int)     {}
