package httpserver

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/lib/httpio"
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

const smallMachine = 1 << 30

func requestBy(t *testing.T, caller api.Caller, method, body string) *http.Request {
	return httptest.NewRequestWithContext(api.WithCaller(t.Context(), caller), method, "/v1/jobs",
		strings.NewReader(body))
}

func TestUnreadResponsesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := make([]byte, smallMachine/memoryPerByte/8)
		l := &callerLimits{memory: smallMachine}
		h := l.limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Second) // All requests are admitted before the first has a response.
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			w.WriteHeader(http.StatusOK)
			w.Write(body)
		}))
		expect := func(who api.Caller, want int) {
			t.Helper()
			w := httptest.NewRecorder()
			h.ServeHTTP(w, requestBy(t, who, http.MethodGet, ""))
			if w.Code != want || (want == http.StatusOK && w.Body.Len() != len(body)) {
				t.Errorf("%s got status %d and %d bytes, want status %d", who.Subject, w.Code, w.Body.Len(), want)
			}
		}
		root := api.Caller{Subject: "root", Owner: true}
		for range 20 {
			w := &unreadResponse{ResponseRecorder: httptest.NewRecorder()}
			go h.ServeHTTP(w, requestBy(t, root, http.MethodGet, ""))
		}
		time.Sleep(2 * time.Second)
		if n := l.requests.Total(); n != 8 {
			t.Errorf("%d responses are held, want 8", n)
		}
		expect(root, api.CodeBusy.HTTPStatus())
		expect(api.Caller{Subject: "ada"}, http.StatusOK)
		time.Sleep(responseTimeout)
		expect(root, http.StatusOK)
	})
}

func TestConcurrentRequestsAreLimited(t *testing.T) {
	root := func(int) api.Caller { return api.Caller{Subject: "root", Owner: true} }
	stranger := func(i int) api.Caller { return api.Caller{Subject: strconv.Itoa(i), Method: api.AuthNone} }
	list := func(items int) string { return "[" + strings.Repeat("{},", items-1) + "{}]" }
	for name, c := range map[string]struct {
		memory     int64
		caller     func(int) api.Caller
		body       string
		sent, want int
	}{
		"small bodies":                 {smallMachine / 16, root, "[]", 200, 128},
		"bodies that expand":           {smallMachine, root, list(5000), 20, 4},
		"the same on a large machine":  {8 * smallMachine, root, list(5000), 20, 20},
		"one above the whole budget":   {smallMachine / 16, root, list(5000), 20, 1},
		"strangers, from many sources": {smallMachine, stranger, list(500), 20, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			var held, busy atomic.Int64
			l := &callerLimits{memory: c.memory}
			h := l.limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if err := httpio.ReadJSON(w, r, new([]struct{})); err != nil {
					httpio.WriteError(w, err)
					return
				}
				held.Add(1)
				time.Sleep(time.Second)
			}))
			var requests sync.WaitGroup
			for i := range c.sent {
				requests.Go(func() {
					w := httptest.NewRecorder()
					h.ServeHTTP(w, requestBy(t, c.caller(i), http.MethodPost, c.body))
					if w.Code == api.CodeBusy.HTTPStatus() {
						busy.Add(1)
					}
				})
				synctest.Wait()
			}
			if held.Load() != int64(c.want) || busy.Load() != int64(c.sent-c.want) {
				t.Errorf("%s: %d requests are held and %d got busy, want %d held", name, held.Load(), busy.Load(), c.want)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, requestBy(t, api.Caller{Subject: "ada"}, http.MethodPost, "[]"))
			if w.Code != http.StatusOK {
				t.Errorf("%s: another caller's small request got %s", name, w.Body)
			}
			requests.Wait()
			if n := l.bytes.Total(); n != 0 {
				t.Errorf("%s: %d bytes are still taken", name, n)
			}
		})
	}
}

func TestOnlyStreamedUploadsAreFree(t *testing.T) {
	for path, want := range map[string]int64{"/v1/secrets/a": api.MaxSecretSize, "/v1/images/uploads/a": 0} {
		if got := requestBytes(httptest.NewRequest(http.MethodPut, path, nil)); got != want {
			t.Errorf("%s is charged %d bytes, want %d", path, got, want)
		}
	}
}
