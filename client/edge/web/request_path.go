package web

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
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

// evadesRestriction reports whether an instance might take the path for one that belongs to a restricted route, such as
// "/Admin;x" for "/admin".
func (x *exchange) evadesRestriction(index *routeIndex, host string) bool {
	rivals := index.restricted[host]
	if x.route.Host != host {
		rivals = slices.Concat(rivals, index.restricted[x.route.Host])
	}
	if len(rivals) == 0 || len(rivals) == 1 && rivals[0] == x.route {
		return false
	}
	// Some frameworks prefer these to the path, and load balancers pass them on.
	delete(x.in.Header, "X-Original-Url")
	delete(x.in.Header, "X-Rewrite-Url")
	// Servers disagree on whether they remove parameters before or after decoding.
	sent := sentPath(x.in.URL)
	for _, path := range []string{sent, withoutParameters(sent)} {
		loose, ok := loosePath(path)
		if !ok || slices.ContainsFunc(rivals, func(r *route) bool {
			_, matches := cutSegments(loose, strings.ToLower(r.Path))
			return matches && (len(r.Path) > len(x.route.Path) || r.Host != x.route.Host)
		}) {
			return true
		}
	}
	return false
}

func withoutParameters(path string) string {
	segments := strings.Split(path, "/")
	for i := range segments {
		segments[i], _, _ = strings.Cut(segments[i], ";")
	}
	return strings.Join(segments, "/")
}

// loosePath returns an escaped path as the most lenient servers read it. It fails if they could find a dot segment.
func loosePath(path string) (loose string, ok bool) {
	for range 3 { // once each for the instance's own proxy, its server and its framework
		path = unescapeValid(path)
	}
	path = strings.ToLower(strings.ToUpper(path)) // also turns "ı" into "i"
	segments := strings.FieldsFunc(path, func(r rune) bool { return r == '/' || r == '\\' })
	for i, name := range segments {
		if end := strings.IndexAny(name, ";?#\x00"); end >= 0 {
			name = name[:end]
		}
		name = strings.TrimFunc(name, func(r rune) bool {
			return r <= ' ' || unicode.IsSpace(r) || r == utf8.RuneError
		})
		if name == "." || name == ".." {
			return "", false
		}
		segments[i] = strings.TrimRight(name, ". ")
	}
	return "/" + strings.Join(segments, "/"), true
}

// unescapeValid is like url.PathUnescape, but keeps a malformed escape instead of failing.
func unescapeValid(path string) string {
	out := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		c := path[i]
		if c == '%' && i+2 < len(path) {
			if n, err := strconv.ParseUint(path[i+1:i+3], 16, 8); err == nil {
				c = byte(n)
				i += 2
			}
		}
		out = append(out, c)
	}
	return string(out)
}
