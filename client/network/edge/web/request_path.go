package web

import (
	"fmt"
	"net/url"
	"strings"
)

// sentPath returns a request's path in the client's own encoding. URL.EscapedPath would discard that for a single
// character such as "|". Only bytes that some servers take for separators are escaped.
func sentPath(u *url.URL) string {
	if u.RawPath == "" {
		return u.EscapedPath()
	}
	return escapeBytes(u.RawPath, `#\`)
}

// escapeBytes escapes the given bytes, and all that are not visible ASCII.
func escapeBytes(path, special string) string {
	out := make([]byte, 0, len(path))
	for _, c := range []byte(path) {
		if c <= ' ' || c > '~' || strings.IndexByte(special, c) >= 0 {
			out = fmt.Appendf(out, "%%%02X", c)
		} else {
			out = append(out, c)
		}
	}
	return string(out)
}

// setSentPath makes net/http write the given encoding of u.Path.
func setSentPath(u *url.URL, sent string) {
	if strings.HasPrefix(sent, "//") { // In Opaque, this would be a host.
		u.RawPath = escapeBytes(sent, "\"<>^`{|}")
	} else {
		u.Opaque = sent
	}
}
