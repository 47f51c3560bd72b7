package web

import (
	"io"
	"net/http"
	"testing"

	"cube/internal/test/waittest"
)

// waitForInFlight waits until the average number of requests in flight to the service "web" is exactly n.
func (e *edge) waitForInFlight(what string, n float64) {
	e.t.Helper()
	waittest.Until(e.t, what, patience, func() bool {
		before := e.config.Table.RequestTotals([]string{"web"})["web"]
		average, ok := e.config.Table.RequestTotals([]string{"web"})["web"].AverageSince(before)
		return ok && average == n
	})
}

func TestRequestCountsUntilItsResponseEnds(t *testing.T) {
	e := newEdge(t)
	dead := listen(t)
	refusing := endpointAt(dead)
	streaming := newInstance(t, func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "data: 1\n\n")
		w.(http.Flusher).Flush()
		hangs(w, r)
	})
	dead.Close()
	e.setService("web", refusing, standby(streaming.Endpoint))
	c := e.dial().send(getHead + "\r\n")
	_, err := http.ReadResponse(c.reader, nil)
	check(t, err)
	e.waitForInFlight("a retried request counts once", 1)
	c.Close()
	e.waitForInFlight("an aborted request no longer counts", 0)
}

func TestOpenWebSocketDoesNotCount(t *testing.T) {
	e := newEdge(t)
	i := e.serve(echoesUpgraded)
	c := e.upgrade()
	e.waitForInFlight("the open socket doesn't count", 0)
	equal(t, "requests", i.requests.Load(), 1)
	c.Close()
	waittest.Until(t, "the socket is closed", patience, func() bool {
		total, _ := e.clients.count()
		return total == 0
	})
	e.waitForInFlight("the request isn't subtracted twice", 0)
}
