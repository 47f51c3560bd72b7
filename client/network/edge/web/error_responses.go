package web

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
)

func (x *exchange) fail(_ http.ResponseWriter, _ *http.Request, err error) {
	if err == errSwitched {
		return
	}
	x.failure = err
	status := http.StatusBadGateway
	bodyErr := x.body.failure()
	switch {
	case errors.Is(bodyErr, os.ErrDeadlineExceeded):
		status = http.StatusRequestTimeout
	case bodyErr != nil:
		status = http.StatusBadRequest
	case errors.Is(err, errUnavailable):
		status = http.StatusServiceUnavailable
		x.w.Header().Set("Retry-After", "5")
	case errors.Is(err, errResponseTimeout):
		status = http.StatusGatewayTimeout
	}
	if status >= http.StatusInternalServerError && x.in.Context().Err() == nil {
		x.proxy.log.log(hclog.Warn, "request failed", "route", x.route.Pattern(), "service", x.route.Service,
			"port", x.route.Port, "status", status, "error", err)
	}
	x.respond(status)
}

// respond sends a generic response that doesn't leak any details about the cluster.
func (x *exchange) respond(status int) {
	if status >= http.StatusBadRequest && x.fromBrowser() {
		x.respondWith(status, mediaHTML, errorPage(status))
		return
	}
	x.respondText(status, strconv.Itoa(status)+" "+http.StatusText(status)+"\n")
}

func (x *exchange) respondText(status int, text string) { x.respondWith(status, mediaText, text) }

func (x *exchange) respondWith(status int, media, text string) {
	if x.in.ProtoMajor == 2 {
		if x.in.Context().Err() != nil && !x.origin.trusted {
			x.proxy.clients.countReset(clientOf(x.in))
		}
		_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(headerTimeout))
	}
	x.countResponse(status)
	x.announceClose()
	x.w.Header().Set("Content-Type", media)
	if status >= http.StatusBadRequest {
		x.w.Header().Set("Cache-Control", "no-store")
	}
	x.w.WriteHeader(status)
	_, _ = io.WriteString(x.w, text)
}
