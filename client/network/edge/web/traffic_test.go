package web

import (
	"net/http"
	"strconv"
	"testing"

	"cube/internal/protocol/history"
)

func TestEachResponseIsCountedOnce(t *testing.T) {
	e := newEdge(t)
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.Header.Get("Status"))
		if err != nil {
			panic(http.ErrAbortHandler) // The edge responds with 502.
		}
		w.WriteHeader(status)
	})
	for _, status := range []string{"200", "404", "500", "none"} {
		e.dial().send(getHead + "Status: " + status + "\r\n\r\n").reply()
	}
	traffic := e.TakeTraffic()[1].Points[0].Traffic
	equal(t, "requests", history.Requests(traffic), 4)
	equal(t, "errors", traffic.Errors, 2)
	equal(t, "series without new requests", len(e.TakeTraffic()), 1)
}
