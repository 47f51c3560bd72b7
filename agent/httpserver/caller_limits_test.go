package httpserver

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

// unreadResponse is a connection whose client reads nothing.
type unreadResponse struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (w *unreadResponse) SetWriteDeadline(t time.Time) error {
	w.deadline = t
	return nil
}

func (w *unreadResponse) Write([]byte) (int, error) {
	time.Sleep(time.Until(w.deadline))
	return 0, os.ErrDeadlineExceeded
}

func TestUnreadResponsesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := make([]byte, maxBytesPerCaller/4)
		l := &callerLimits{permissions: func(api.Caller) *api.Permissions { return &api.Permissions{} },
			next: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(time.Second) // All requests are admitted before the first has a response.
				w.Header().Set("Content-Length", strconv.Itoa(len(body)))
				w.WriteHeader(http.StatusOK)
				w.Write(body)
			})}
		request := func(who string) *http.Request {
			ctx := api.WithCaller(t.Context(), api.Caller{Subject: who})
			return httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/jobs", nil)
		}
		expect := func(who string, want int) {
			t.Helper()
			w := httptest.NewRecorder()
			if l.ServeHTTP(w, request(who)); w.Code != want || (want == http.StatusOK && w.Body.Len() != len(body)) {
				t.Errorf("%s got status %d and %d bytes, want status %d", who, w.Code, w.Body.Len(), want)
			}
		}
		for range 10 {
			go l.ServeHTTP(&unreadResponse{ResponseRecorder: httptest.NewRecorder()}, request("eve"))
		}
		time.Sleep(2 * time.Second)
		if n := l.requests.Total(); n != 4 {
			t.Errorf("%d responses are held, want 4", n)
		}
		expect("eve", api.CodeBusy.HTTPStatus())
		expect("ada", http.StatusOK)
		time.Sleep(responseTimeout)
		expect("eve", http.StatusOK)
	})
}

func TestOnlyStreamedUploadsAreFree(t *testing.T) {
	for path, want := range map[string]int64{"/v1/secrets/a": api.MaxSecretSize, "/v1/images/uploads/a": 0} {
		if got := requestBytes(httptest.NewRequest(http.MethodPut, path, nil)); got != want {
			t.Errorf("%s is charged %d bytes, want %d", path, got, want)
		}
	}
}
