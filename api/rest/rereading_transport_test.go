package rest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// newTokenOnly echoes the requests that have the token "new".
type newTokenOnly struct{}

func (newTokenOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	body, _ := io.ReadAll(r.Body)
	if r.Header.Get("Authorization") != "Bearer new" {
		w.WriteHeader(http.StatusUnauthorized)
		body = []byte(`{"Code": "token_replaced"}`)
	}
	w.Write(body)
	return w.Result(), nil
}

func TestRequestWaitsForAReplacedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for delay, want := range map[time.Duration]string{3 * time.Second: "the job", time.Hour: "token_replaced"} {
			start := time.Now()
			reread := func() (string, error) {
				if time.Since(start) < delay {
					return "old", nil
				}
				return "new", nil
			}
			transport := newRereadingTransport(bearerTransport{secret: "old", next: newTokenOnly{}}, reread)
			r, _ := http.NewRequest(http.MethodPost, "http://cube/v1/jobs", strings.NewReader("the job"))
			response, err := transport.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := io.ReadAll(response.Body); !strings.Contains(string(got), want) {
				t.Errorf("with a new token after %s: got %s", delay, got)
			}
		}
	})
}
