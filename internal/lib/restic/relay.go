package restic

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"cube/internal/lib/httpio"
	"cube/internal/model"
)

const (
	// maxAttempts is how often a request may fail. restic itself would retry for up to 15 minutes.
	maxAttempts = 3
	// listFormat is the media type of a listing with sizes.
	listFormat = "application/vnd.x.restic.rest.v2"
)

var errMissing = errors.New("the repository has no such file")

// relay serves a repository on loopback to anyone who knows its token.
type relay struct {
	next           http.Handler
	address, token string
	abort          func(error) // ends the operation
	close          func()
	transport      http.RoundTripper // for our own requests

	mu     sync.Mutex
	failed map[string][]error // by request, until it succeeds
}

func newRelay(next http.Handler, address string, abort func(error)) *relay {
	return &relay{next: next, address: address, token: rand.Text(), abort: abort,
		transport: &http.Transport{DisableKeepAlives: true}, failed: map[string][]error{}}
}

func startRelay(ctx context.Context, next http.Handler, abort func(error)) (*relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("failed to listen for restic: %w", err)
	}
	r := newRelay(next, listener.Addr().String(), abort)
	r.close = httpio.ServeDuring(ctx, &http.Server{Handler: r}, listener)
	return r, nil
}

func (r *relay) url() string { return "http://cube:" + r.token + "@" + r.address + "/" }

func (r *relay) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	_, token, _ := req.BasicAuth()
	if subtle.ConstantTimeCompare([]byte(token), []byte(r.token)) != 1 {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	req.Header.Del("Authorization")
	answer := &response{ResponseWriter: w}
	r.next.ServeHTTP(answer, req)
	if req.Context().Err() != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	key := req.Method + req.URL.Path
	err := answer.failure(req)
	if err == nil {
		delete(r.failed, key)
		return
	}
	uploadFailed := r.failed[http.MethodPost+req.URL.Path] != nil
	if req.Method == http.MethodDelete && uploadFailed {
		return // restic tries to delete a file whose upload has failed, and that may be refused.
	}
	r.failed[key] = append(r.failed[key], err)
	if len(r.failed[key]) >= maxAttempts {
		r.abort(err)
	}
}

// failure returns the error of a request that has failed and not succeeded since, or nil.
func (r *relay) failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, attempts := range r.failed {
		return attempts[0]
	}
	return nil
}

// response keeps the text of an error response, which restic doesn't show.
type response struct {
	http.ResponseWriter
	status int
	text   []byte
}

func (r *response) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

func (r *response) Write(p []byte) (int, error) {
	if r.status >= http.StatusBadRequest {
		r.text = append(r.text, p[:min(len(p), maxMessage-len(r.text))]...)
	}
	return r.ResponseWriter.Write(p)
}

func (r *response) failure(req *http.Request) error {
	missing := r.status == http.StatusNotFound || r.status == http.StatusRequestedRangeNotSatisfiable
	file := req.URL.Path
	switch {
	case r.status < http.StatusBadRequest:
		return nil
	case !missing:
		return errors.New(cmp.Or(model.SanitizeText(string(bytes.TrimSpace(r.text))), http.StatusText(r.status)))
	case req.Method == http.MethodGet && !strings.HasPrefix(file, "/locks/") && !strings.HasSuffix(file, "/"):
		return fmt.Errorf("%w: %.20s is missing or too short", ErrDamaged, file[1:])
	}
	return nil
}

// request sends a request of our own to the repository.
func (r *relay) request(ctx context.Context, method, file string, body []byte) ([]byte, error) {
	return r.send(ctx, method, file, http.Header{}, body)
}

// readPart returns a part of a file.
func (r *relay) readPart(ctx context.Context, file string, offset, length int64) ([]byte, error) {
	part := http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)}}
	return r.send(ctx, http.MethodGet, file, part, nil)
}

func (r *relay) send(ctx context.Context, method, file string, header http.Header, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+r.address+"/"+file, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header
	req.SetBasicAuth("cube", r.token)
	req.Header.Set("Accept", listFormat)
	resp, err := r.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode == http.StatusNotFound:
		return nil, errMissing
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusPartialContent:
		return nil, cmp.Or(r.failure(), errors.New(resp.Status))
	}
	return body, err
}

// listed is an entry of a listing.
type listed struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

func (r *relay) list(ctx context.Context, dir string) (files []listed, err error) {
	body, err := r.request(ctx, http.MethodGet, dir, nil)
	if err == nil {
		err = json.Unmarshal(body, &files)
	}
	return files, err
}
