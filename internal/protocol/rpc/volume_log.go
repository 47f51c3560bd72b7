package rpc

import (
	"context"
	"io"
	"net/http"

	"github.com/klauspost/compress/zstd"

	"cube/internal/lib/background"
)

const (
	pathLog   = "/log"
	logWindow = 1 << 20 // bytes
)

// WithLog adds the bytes of RestoreOrder.Log to the repository of a restore. If write fails, the node only learns that
// the log is too short, so the caller should keep the error.
func WithLog(repository http.Handler, write func(context.Context, io.Writer)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != pathLog {
			repository.ServeHTTP(w, r)
			return
		}
		out, _ := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(logWindow)) // The options are valid.
		defer out.Close()
		write(r.Context(), out)
	})
}

// OpenLog is the node's side of WithLog. The caller knows the log's length and stops there, so the reader reports any
// end of the stream as io.ErrUnexpectedEOF.
func OpenLog(ctx context.Context, repository http.Handler) io.ReadCloser {
	// Remove the HTTP server from the context. If it finds one, httputil.ReverseProxy panics on a broken response.
	ctx = context.WithValue(ctx, http.ServerContextKey, nil)
	body := background.Pipe(ctx, func(ctx context.Context, response *io.PipeWriter) error {
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, pathLog, nil) // The path is valid.
		repository.ServeHTTP(onlyBody{response}, request)
		return nil
	})
	in, _ := zstd.NewReader(body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(logWindow))
	return logReader{in, body}
}

type onlyBody struct{ io.Writer }

func (onlyBody) Header() http.Header { return http.Header{} }
func (onlyBody) WriteHeader(int)     {}

type logReader struct {
	in   *zstd.Decoder
	body io.Closer
}

func (r logReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if n == 0 && err != nil {
		return 0, io.ErrUnexpectedEOF
	}
	return n, nil
}

func (r logReader) Close() error {
	defer r.in.Close()
	return r.body.Close()
}
