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

func TestScannersAreNotSampled(t *testing.T) {
	e, l := newEdge(t), listen(t)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodHead:
			w.WriteHeader(http.StatusNotImplemented)
		case r.Method != http.MethodGet, r.Header.Get("Accept") == "odd":
			w.WriteHeader(http.StatusInternalServerError)
		case r.Header.Get("X-Odd") != "":
			panic(http.ErrAbortHandler)
		}
	})}
	go server.Serve(l)
	defer server.Close()
	endpoint := endpointAt(l)
	endpoint.Version = 7
	e.setRoutes(to("web", api.Route{Host: "web.test"}))
	e.setService("web", endpoint)
	e.get("http://web.test/")
	e.get("http://web.test/", "Accept: odd")
	e.get("http://web.test/", "X-Odd: 1")
	for _, method := range []string{http.MethodHead, "PROPFIND"} {
		replyOf(e.open(method, "http://web.test/", nil))
	}
	samples, _ := e.config.Table.Outcomes.RequestSamples(t.Context(), "web")
	if len(samples) != 1 || samples[0].Failed {
		t.Errorf("got %+v, want only the first request", samples)
	}
}
