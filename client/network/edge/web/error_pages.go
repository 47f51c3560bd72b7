package web

import (
	"fmt"
	"net/http"
	"strings"
)

const (
	mediaText = "text/plain; charset=utf-8"
	mediaHTML = "text/html; charset=utf-8"
)

// pageFormat takes a title, an explanation and a status. Nothing in a page comes from the request or the cluster.
const pageFormat = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>%[1]s</title>
<style>
main { max-width: 32rem; margin: 25vh auto 0; padding: 0 1.5rem; font: 1.125rem/1.5 system-ui, sans-serif }
h1 { font-size: 1.75rem; line-height: 1.2 }
small { opacity: .7 }
</style>
<main><h1>%[1]s</h1><p>%[2]s</p><small>HTTP %[3]d</small></main>
</html>
`

func (x *exchange) fromBrowser() bool {
	return strings.Contains(x.in.Header.Get("Accept"), "text/html")
}

func errorPage(status int) string {
	title, text := http.StatusText(status), "The site could not handle this request."
	switch status {
	case http.StatusUnauthorized:
		title, text = "Password required", "Reload the page and enter the password. Any user name will do."
	case http.StatusForbidden:
		title, text = "Access denied", "This page is not available from your network."
	case http.StatusNotFound:
		title, text = "Page not found", "There is nothing at this address. Please check its spelling."
	case http.StatusTooManyRequests:
		title, text = "Too many requests", "Please wait a moment, and then try again."
	case http.StatusBadGateway, http.StatusServiceUnavailable:
		title, text = "Temporarily unavailable", "The site can't answer right now. Please try again in a few minutes."
	case http.StatusGatewayTimeout:
		title, text = "This took too long", "The site did not answer in time. Please try again in a few minutes."
	}
	return fmt.Sprintf(pageFormat, title, text, status)
}

// respondMaintenance uses status 503, so that search engines and caches keep the real pages.
func (x *exchange) respondMaintenance() {
	const status, title = http.StatusServiceUnavailable, "Down for maintenance"
	x.w.Header().Set("Retry-After", "60")
	page := *x.route.maintenance
	switch {
	case page != "":
		x.respondWith(status, mediaHTML, page)
	case x.fromBrowser():
		x.respondWith(status, mediaHTML, fmt.Sprintf(pageFormat, title, "We will be back soon.", status))
	default:
		x.respondText(status, "503 "+title+"\n")
	}
}

// respondAmbiguous gives a reason, because the path may be harmless, and the app's log has no trace of the request.
func (x *exchange) respondAmbiguous() {
	const status, title = http.StatusBadRequest, "Ambiguous path"
	const text = "Servers could read this path in different ways, so the proxy did not forward it. Look for repeated slashes, dots, or characters that are encoded twice."
	if x.fromBrowser() {
		x.respondWith(status, mediaHTML, fmt.Sprintf(pageFormat, title, text, status))
		return
	}
	x.respondText(status, "400 "+title+". "+text+"\n")
}
