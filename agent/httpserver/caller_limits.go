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
	// memoryPerRequest is the machine's memory for each unfinished request. An idle request takes a tenth of that.
	memoryPerRequest = 512 << 10
	// memoryPerByte is the machine's memory for each byte that requests hold. The garbage collector needs a multiple.
	memoryPerByte = 32
	// scrapeBytes is charged for a server's metrics, which are held in memory but have no known length.
	scrapeBytes = 2 << 20
	// A caller must read responseChunk bytes within responseTimeout. Smaller responses fit in the socket's buffer.
	responseChunk   = 32 << 10
	responseTimeout = time.Minute
)

var errResponseRefused = errors.New("the server has too many unread responses")

// callerLimits bounds the memory that a server's unfinished requests hold. One caller can use all of it, and the others
// still get a little on top. Streams hold little, so they only count as requests.
type callerLimits struct {
	memory          int64      // the machine's
	requests, bytes share.Pool // by subject
}

// limit is middleware that gives each request a share.Account. Handlers charge it for what an input expands to.
func (l *callerLimits) limit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, _ := api.CallerFrom(r.Context())
		account := &share.Account{Pool: &l.bytes, Holder: caller.Subject, Limit: l.memory / memoryPerByte}
		defer account.Close()
		out := &limitedResponse{ResponseWriter: w, account: account, isRead: r.Method == http.MethodGet}
		switch {
		case caller.Method == api.AuthNone:
			// Strangers can have any number of addresses, so they get one small allowance together. Their requests
			// aren't counted, because each one needs a connection of its own, and those are limited.
			account.Holder = "anonymous"
			account.Limit /= 8
		case l.requests.Take(caller.Subject, 1, share.Soft(l.memory/memoryPerRequest)):
			defer l.requests.Release(caller.Subject, 1)
		default:
			out.refuse(api.Errorf(api.CodeBusy,
				"%s has too many unfinished requests on this server: close some, then try again", caller.Name))
			return
		}
		if err := account.Charge(requestBytes(r)); err != nil {
			out.refuse(err)
			return
		}
		next.ServeHTTP(out, r.WithContext(share.WithAccount(r.Context(), account)))
	})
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

// limitedResponse charges for a large response, and gives up on a caller who doesn't read it.
type limitedResponse struct {
	http.ResponseWriter
	account *share.Account
	isRead  bool

	large, refused bool
}

func (w *limitedResponse) refuse(err error) {
	w.refused = true
	w.Header().Del("Content-Length")
	w.Header().Del("Content-Encoding")
	w.Header().Set("Retry-After", "1")
	httpio.WriteError(w.ResponseWriter, err)
}

func (w *limitedResponse) WriteHeader(status int) {
	length, _ := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64) // Streams have none.
	w.large = length > responseChunk
	err := w.account.Cover(length)
	switch {
	case err == nil:
		w.ResponseWriter.WriteHeader(status)
	case w.isRead:
		w.refuse(err)
	default:
		w.refuse(api.Errorf(api.CodeUnknown, "%v", err)) // The request may have changed something.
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
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Unwrap lets http.ResponseController access the connection.
func (w *limitedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
