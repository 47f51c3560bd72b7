package httpserver

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestMetricsOfCompromisedNode(t *testing.T) {
	huge := make([]byte, maxNodeMetrics+1)
	var bomb bytes.Buffer
	z := gzip.NewWriter(&bomb)
	z.Write(huge)
	z.Close()
	for _, c := range []struct {
		contentType, encoding string
		body                  []byte
		want                  string
	}{
		{"text/html", "", nil, "unexpected Content-Type"},
		{"text/plain; a=b, text/html", "", nil, "unexpected Content-Type"},
		{"text/plain", "br", nil, "unexpected Content-Encoding"},
		{"text/plain", "", huge, "exceeds"},
		{"text/plain", "gzip", bomb.Bytes(), "exceeds"},
		{"text/plain", "gzip", bomb.Bytes()[:100], "unexpected EOF"},
	} {
		w := httptest.NewRecorder()
		err := relayNodeMetrics(w, &http.Response{Body: io.NopCloser(bytes.NewReader(c.body)),
			Header: http.Header{"Content-Type": {c.contentType}, "Content-Encoding": {c.encoding}}})
		if err == nil || !strings.Contains(err.Error(), c.want) || len(w.Header())+w.Body.Len() > 0 {
			t.Errorf("%s, %s: got %v and %v, want %q", c.contentType, c.encoding, err, w.Header(), c.want)
		}
	}
}
