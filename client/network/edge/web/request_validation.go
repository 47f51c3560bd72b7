package web

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// refusal returns the HTTP status code for a request that must not be forwarded, or 0.
func refusal(r *http.Request) int {
	fields, hops := 0, 0
	for _, values := range r.Header {
		fields += len(values)
	}
	for _, via := range r.Header["Via"] {
		hops += 1 + strings.Count(via, ",")
	}
	switch {
	case fields > maxHeaderFields:
		return http.StatusRequestHeaderFieldsTooLarge
	case hops >= maxHops:
		return http.StatusLoopDetected
	case r.Method == http.MethodConnect:
		return http.StatusMethodNotAllowed
	case r.URL.Opaque != "", r.URL.Path == "*", hasDotSegment(r.URL.Path):
		return http.StatusBadRequest
	case !httpguts.ValidHeaderFieldName(r.Method), !httpguts.ValidHostHeader(r.Host),
		strings.Contains(r.URL.RawQuery, " "):
		// HTTP/2 can carry characters that would change the meaning of an HTTP/1 request line.
		return http.StatusBadRequest
	}
	return 0
}

// hasDotSegment reports whether an instance might resolve a decoded path to a location outside the route. Some servers
// treat a backslash as a slash, and some ignore what follows a semicolon.
func hasDotSegment(path string) bool {
	for segment := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if name, _, _ := strings.Cut(segment, ";"); name == "." || name == ".." {
			return true
		}
	}
	return false
}
