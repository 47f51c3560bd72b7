package web

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"cube/api"
)

func TestOutcomesAreSampled(t *testing.T) {
	e, l := newEdge(t), listen(t)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.URL.RawQuery)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(status)
	})}
	go server.Serve(l)
	defer server.Close()
	endpoint := endpointAt(l)
	endpoint.Version = 7
	e.setRoutes(to("web", api.Route{Host: "web.test"}))
	e.setService("web", endpoint)
	for _, query := range []string{"200", "404", "500", "abort"} {
		e.get("http://web.test/?" + query)
	}
	samples, _ := e.config.Table.Outcomes.RequestSamples(t.Context(), "web")
	got := ""
	for _, s := range samples {
		got += fmt.Sprint(s.Version, s.Failed, ";")
	}
	equal(t, "samples", got, "7 false;7 true;7 true;")
}
