package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// memoryBucket is as much of an S3 server as a Store needs, for the bucket "acme".
type memoryBucket struct {
	mu    sync.Mutex
	files map[string][]byte
}

func (b *memoryBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	upload, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	name := strings.TrimPrefix(r.URL.Path, "/acme/")
	content, exists := b.files[name]
	switch {
	case r.Method == http.MethodPut:
		b.files[name] = upload
	case r.Method == http.MethodDelete:
		delete(b.files, name)
	case name == "":
		fmt.Fprint(w, "<ListBucketResult>")
		for _, name := range slices.Sorted(maps.Keys(b.files)) {
			if strings.HasPrefix(name, r.URL.Query().Get("prefix")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", name, len(b.files[name]))
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case exists:
		w.Header().Set("ETag", `"`+digest(content)+`"`)
		http.ServeContent(w, r, "", time.Unix(18e8, 0), bytes.NewReader(content))
	default:
		refuse(w, http.StatusNotFound, "NoSuchKey", "")
	}
}

// sendHalf lets the bucket handle a request, but drops the connection in the middle of its response.
func (b *memoryBucket) sendHalf(w http.ResponseWriter, r *http.Request) {
	whole := httptest.NewRecorder()
	b.ServeHTTP(whole, r)
	if whole.Body.Len() > 0 {
		maps.Copy(w.Header(), whole.Header())
		w.WriteHeader(whole.Code)
		w.Write(whole.Body.Bytes()[:whole.Body.Len()/2])
		w.(http.Flusher).Flush()
	}
	panic(http.ErrAbortHandler)
}

// stumblingBucket returns a bucket that fails three of ten requests, and counts those.
func stumblingBucket(seed uint64) (_ http.HandlerFunc, failures *atomic.Int32) {
	bucket := &memoryBucket{files: map[string][]byte{}}
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	failures = new(atomic.Int32)
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		fault := random.IntN(10)
		mu.Unlock()
		if fault < 3 {
			failures.Add(1)
		}
		switch fault {
		case 0:
			refuse(w, http.StatusServiceUnavailable, "SlowDown", "")
		case 1:
			refuse(w, http.StatusTooManyRequests, "TooManyRequests", "")
		case 2:
			bucket.sendHalf(w, r)
		default:
			bucket.ServeHTTP(w, r)
		}
	}, failures
}

// withMemoryS3 runs a test on virtual time. transfer has the limit of a backup's requests, unlike t.Context.
func withMemoryS3(t *testing.T, handler http.HandlerFunc, test func(t *testing.T, transfer context.Context, s *s3)) {
	synctest.Test(t, func(t *testing.T) {
		s := newS3(withKeys("http://store.test/acme"))
		s.transport.DialContext = httptest.NewTestServer(t, handler).Client().Transport.(*http.Transport).DialContext
		defer s.transport.CloseIdleConnections()
		transfer, cancel := untilStalled(t.Context(), transferTimeout)
		defer cancel()
		test(t, transfer, s)
	})
}

func TestS3OutlastsRandomFailures(t *testing.T) {
	for seed := range uint64(20) {
		handler, _ := stumblingBucket(seed)
		withMemoryS3(t, handler, func(t *testing.T, ctx context.Context, s *s3) {
			content := make([]byte, 100_000)
			rand.NewChaCha8([32]byte{byte(seed)}).Read(content)
			check(t, s.PutFrom(ctx, "a/b", bytes.NewReader(content)))
			whole, err := s.Get(ctx, "a/b", 1<<20)
			check(t, err)
			body, size, err := s.Open(ctx, "a/b", 10, 50_000)
			check(t, err)
			defer body.Close()
			part, err := io.ReadAll(body)
			check(t, err)
			files, err := s.Files(ctx, "a")
			check(t, err)
			if !bytes.Equal(whole, content) || !bytes.Equal(part, content[10:50_010]) || len(files) != 1 {
				t.Errorf("seed %d: got %d bytes, %d of %d, and %v", seed, len(whole), len(part), size, files)
			}
			check(t, s.Delete(ctx, "a/b"))
		})
	}
}

func TestS3ObeysRetryAfter(t *testing.T) {
	var requests atomic.Int32
	withMemoryS3(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 3 {
			w.Header().Set("Retry-After", "50")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}, func(t *testing.T, ctx context.Context, s *s3) {
		start := time.Now()
		check(t, s.Put(ctx, "a", []byte("x")))
		if took := time.Since(start); took != 150*time.Second {
			t.Errorf("took %s", took)
		}
	})
}

func TestS3GivesUpSoonerWhileAUserWaits(t *testing.T) {
	withMemoryS3(t, func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, http.StatusServiceUnavailable, "SlowDown", "Reduce your\nrequest rate.")
	}, func(t *testing.T, transfer context.Context, s *s3) {
		failsAfter := func(ctx context.Context, want string, least, most time.Duration) {
			t.Helper()
			start := time.Now()
			_, err := s.List(ctx)
			wantError(t, err, want)
			if took := time.Since(start); took < least || took > most {
				t.Errorf("%s: took %s, want %s to %s", want, took, least, most)
			}
		}
		failsAfter(t.Context(), "503 SlowDown: Reduce your request rate", 9*time.Second, 13*time.Second)
		failsAfter(transfer, "503 SlowDown", 170*time.Second, 181*time.Second)
		s.transport.CloseIdleConnections()
		s.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("connection refused")
		}
		failsAfter(t.Context(), "connection refused", 0, time.Second)
		failsAfter(transfer, "connection refused", 170*time.Second, 181*time.Second)
	})
}

func TestS3ResumesOnlyTheSameFile(t *testing.T) {
	bucket := &memoryBucket{files: map[string][]byte{"a": []byte("old content")}}
	withMemoryS3(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "" {
			bucket.sendHalf(w, r)
		}
		(&memoryBucket{files: map[string][]byte{"a": []byte("new content")}}).ServeHTTP(w, r)
	}, func(t *testing.T, ctx context.Context, s *s3) {
		_, err := s.Get(ctx, "a", 100)
		wantError(t, err, "was replaced")
	})
}

func TestS3ResumesASilentDownload(t *testing.T) {
	bucket := &memoryBucket{files: map[string][]byte{"a": []byte("content")}}
	withMemoryS3(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "" {
			defer func() { <-r.Context().Done() }() // The connection stays open.
			bucket.sendHalf(w, r)
		}
		bucket.ServeHTTP(w, r)
	}, func(t *testing.T, ctx context.Context, s *s3) {
		if got, err := s.Get(ctx, "a", 100); string(got) != "content" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestPlainHTTPIsOnlyForPrivateAddresses(t *testing.T) {
	for address, allowed := range map[string]bool{"10.0.0.5:9000": true, "127.0.0.1:80": true, "100.64.0.1:80": true,
		"[fd00::1]:80": true, "203.0.113.7:80": false, "[2001:db8::1]:80": false, "[::ffff:203.0.113.7]:80": false} {
		if err := requirePrivate("tcp", address, nil); (err == nil) != allowed {
			t.Errorf("%s: got %v", address, err)
		}
	}
	server := httptest.NewServer(&memoryBucket{})
	defer server.Close()
	_, err := newS3(withKeys(server.URL + "/acme")).List(t.Context())
	check(t, err)
	_, err = newS3(withKeys("s3://" + server.Listener.Addr().String() + "/acme")).List(t.Context())
	wantError(t, err, "write http://")
}
