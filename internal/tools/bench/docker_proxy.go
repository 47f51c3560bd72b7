package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// dockerProxy sits between an agent and the Docker engine. It timestamps requests and responses so that startup latency
// can be split between Cube and Docker. The proxy's own overhead is attributed to Cube.
type dockerProxy struct {
	dir    string
	server *http.Server
	served chan error

	mu   sync.Mutex
	last requestTimes
}

// requestTimes records when the create and start calls for a container passed through the proxy.
type requestTimes struct {
	create, created time.Time // These fields record the times of the container creation request and its response.
	start, started  time.Time
}

// newDockerProxy starts a proxy that listens on socket(). The caller must close it.
func newDockerProxy(e *engine) (*dockerProxy, error) {
	dir, err := os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return nil, fmt.Errorf("failed to create a directory: %w", err)
	}
	t := &dockerProxy{dir: dir, served: make(chan error, 1)}
	l, err := net.Listen("unix", t.socket())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to listen on the proxy socket: %w", err), os.RemoveAll(dir))
	}
	t.server = &http.Server{Handler: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			t.record(r.In.URL.Path, func(m *requestTimes) (create, start *time.Time) { return &m.create, &m.start })
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker"
		},
		ModifyResponse: func(r *http.Response) error {
			t.record(r.Request.URL.Path,
				func(m *requestTimes) (create, start *time.Time) { return &m.created, &m.started })
			return nil
		},
		Transport:     e.http.Transport,
		FlushInterval: -1, // forward events immediately
	}}
	go func() { t.served <- t.server.Serve(l) }() // The close method waits for this goroutine to exit.
	return t, nil
}

func (t *dockerProxy) socket() string { return filepath.Join(t.dir, "docker.sock") }

// record saves the current time if path is a container create or start endpoint.
func (t *dockerProxy) record(path string, of func(*requestTimes) (create, start *time.Time)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	create, start := of(&t.last)
	switch {
	case strings.HasSuffix(path, "/containers/create"):
		*create = time.Now()
	case strings.HasSuffix(path, "/start"):
		*start = time.Now()
	}
}

// latest returns the timestamps of the most recent container start.
func (t *dockerProxy) latest() requestTimes {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last
}

func (t *dockerProxy) close() error {
	err := t.server.Shutdown(context.Background()) // the agent has exited, so there are no open requests
	if serving := <-t.served; !errors.Is(serving, http.ErrServerClosed) {
		err = errors.Join(err, serving)
	}
	return errors.Join(err, os.RemoveAll(t.dir))
}
