package httpserver

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/share"
)

const (
	maxRequestsPerCaller = 2048     // An idle request takes about 50 KiB.
	maxBytesPerCaller    = 32 << 20 // in request bodies and responses
	// scrapeBytes is charged for a server's metrics, which are held in memory but have no known length.
	scrapeBytes = 2 << 20
	// A caller must read responseChunk bytes within responseTimeout. Smaller responses fit in the socket's buffer.
	responseChunk   = 32 << 10
	responseTimeout = time.Minute
)

var errResponseRefused = errors.New("the caller has too many unread responses")

// callerLimits is middleware that bounds the memory that each caller's unfinished requests hold. Streams hold little,
// so they only count as requests.
type callerLimits struct {
	permissions     func(api.Caller) *api.Permissions
	next            http.Handler
	requests, bytes share.Pool // by subject
}

func (l *callerLimits) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	caller, _ := api.CallerFrom(r.Context())
	out := &limitedResponse{ResponseWriter: w, pool: &l.bytes, caller: caller, isRead: r.Method == http.MethodGet,
		exempt: caller.Owner || l.permissions(caller).Allows(api.CapOperator, api.AllNamespaces)}
	if out.exempt {
		l.next.ServeHTTP(out, r)
		return
	}
	if !l.requests.Take(caller.Subject, 1, share.Each(maxRequestsPerCaller)) {
		out.refuse(api.CodeBusy)
		return
	}
	defer l.requests.Release(caller.Subject, 1)
	defer func() { l.bytes.Release(caller.Subject, out.charged) }()
	if !out.charge(requestBytes(r)) {
		out.refuse(api.CodeBusy)
		return
	}
	l.next.ServeHTTP(out, r)
}

// requestBytes returns how much memory a request holds before it has a response.
func requestBytes(r *http.Request) int64 {
	switch {
	case r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/v1/secrets/"):
		return api.MaxSecretSize
	case r.Method == http.MethodPut: // Uploads are streamed.
		return 0
	case r.ContentLength < 0:
		return maxPostBytes
	case r.URL.Path == "/v1/metrics" && !r.URL.Query().Has("node"):
		return scrapeBytes
	}
	return min(r.ContentLength, maxPostBytes)
}

// limitedResponse charges a large response to its caller, and gives up on a caller who doesn't read it.
type limitedResponse struct {
	http.ResponseWriter
	pool   *share.Pool
	caller api.Caller
	exempt bool // administrators only get the timeout
	isRead bool

	charged        int64
	large, refused bool
}

func (w *limitedResponse) charge(n int64) bool {
	if !w.pool.Take(w.caller.Subject, n, share.Each(maxBytesPerCaller)) {
		return false
	}
	w.charged += n
	return true
}

func (w *limitedResponse) refuse(code api.Code) {
	w.refused = true
	w.Header().Del("Content-Length")
	w.Header().Del("Content-Encoding")
	w.Header().Set("Retry-After", "1")
	httpio.WriteError(w.ResponseWriter, api.Errorf(code,
		"%s has too many unfinished requests on this server: read their responses or close them, then try again",
		w.caller.Name))
}

func (w *limitedResponse) WriteHeader(status int) {
	length, _ := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64) // Streams have none.
	w.large = length > responseChunk
	switch {
	case !w.large || w.exempt || w.charge(length):
		w.ResponseWriter.WriteHeader(status)
	case w.isRead:
		w.refuse(api.CodeBusy)
	default:
		w.refuse(api.CodeUnknown) // The request may have changed something.
	}
}

func (w *limitedResponse) Write(b []byte) (written int, err error) {
	if w.refused {
		return 0, errResponseRefused
	}
	if !w.large {
		return w.ResponseWriter.Write(b)
	}
	control := http.NewResponseController(w.ResponseWriter)
	for chunk := range slices.Chunk(b, responseChunk) {
		// This fails for watches, which have their own timeout. net/http clears the deadline after the response.
		_ = control.SetWriteDeadline(time.Now().Add(responseTimeout))
		n, err := w.ResponseWriter.Write(chunk)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// Unwrap lets http.ResponseController access the connection.
func (w *limitedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
