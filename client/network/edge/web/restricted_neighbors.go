package web

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// A route's neighbors are the other routes of its host. The route's instance may also serve a neighbor's pages. If that
// neighbor is restricted, the path of a request must prove that it doesn't lead there. Only plain characters count as
// proof. A server may skip any other character, stop at it, or treat it as a slash.

// restrictedNeighbors returns the restricted routes that share a host with r. The result may include r, but is empty if
// there is no other.
func (index *routeIndex) restrictedNeighbors(r *route, host string) []*route {
	neighbors := index.restricted[host]
	if r.Host != host {
		neighbors = slices.Concat(neighbors, index.restricted[r.Host])
	}
	if len(neighbors) == 1 && neighbors[0] == r {
		return nil
	}
	return neighbors
}

// avoids reports whether the request's path is outside all the neighbors, however a server reads it.
func (x *exchange) avoids(neighbors []*route) bool {
	own, rest := fold(x.route.Path), fold(x.rest)
	repeatsSlash := !strings.HasPrefix(x.in.URL.Path, x.route.Path)
	if repeatsSlash || strings.Count(rest, scriptSuffix) > maxScripts || !onlyDescends(rest) {
		return false
	}
	path, fromScript := own+rest, pathsAfterScript(own, rest)
	exact := strings.HasPrefix(sentPath(x.in.URL), x.route.Path)
	for _, n := range neighbors {
		if n == x.route {
			continue
		}
		prefix := fold(n.Path)
		mayEnter := func(path string) bool { return !diverges(path, prefix) }
		switch {
		case x.route.stripsInto(n) && mayEnter(rest):
			return false
		case n.Host == x.route.Host && mayEnter(own):
			// The route is an exception within its neighbor, which gets whatever a server doesn't recognize.
			if !exact {
				return false
			}
			if !x.route.asStrictAs(n) && slices.ContainsFunc(fromScript, mayEnter) {
				return false
			}
		case mayEnter(path), slices.ContainsFunc(fromScript, mayEnter):
			return false
		}
	}
	return true
}

// stripsInto reports whether r's requests can reach the neighbor's pages because r strips its prefix. That needs both
// routes to have the same target, and the neighbor to keep its prefix. If the neighbor has no prefix, the user has
// opened all of its pages on purpose.
func (r *route) stripsInto(n *route) bool {
	if !r.Strip || n.Strip {
		return false
	}
	sameTarget := n.Service == r.Service && n.Port == r.Port
	return n.Path != "" && sameTarget
}

// asStrictAs reports whether a neighbor would admit all of r's visitors.
func (r *route) asStrictAs(n *route) bool {
	if !r.Restricted() {
		return false
	}
	if n.Password != "" && n.Password != r.Password {
		return false
	}
	sameGateway := n.Auth == r.Auth && n.AuthService == r.AuthService
	if n.Auth != "" && !sameGateway {
		return false
	}
	return len(n.From) == 0 || slices.Equal(n.From, r.From)
}

// fold removes the differences that some servers ignore: case, accents, variant forms and invisible characters.
// Invalid UTF-8 becomes utf8.RuneError.
func fold(path string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII && unicode.In(r, unicode.Mn, unicode.Cf) {
			return -1
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, norm.NFKD.String(path))
}

// isPlain reports whether all servers take a folded character for a part of a name.
func isPlain(r rune) bool {
	if r > unicode.MaxASCII {
		return unicode.IsPrint(r)
	}
	return isAlphanumeric(r) || strings.ContainsRune(`-._~!$&'()*+,=:@[]{}|^"<>`, r)
}

func isAlphanumeric(r rune) bool {
	return ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9')
}

func isDoubtful(r rune) bool { return !isPlain(r) }

var escapeSequence = regexp.MustCompile(`%(u[0-9a-f]{2})?[0-9a-f]{2}`)

// onlyDescends reports whether no part of a folded path can undo an earlier part. The path must be text that a second
// decoding leaves as it is, and no name in it may end in "..".
func onlyDescends(path string) bool {
	isNotText := func(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }
	if strings.ContainsFunc(path, isNotText) || escapeSequence.MatchString(path) {
		return false
	}
	for name := range strings.FieldsFuncSeq(path, isDoubtful) {
		name = strings.TrimRight(name, "+")
		if strings.HasSuffix(name, "..") && !strings.HasSuffix(name, "...") {
			return false
		}
	}
	return true
}

// diverges reports whether a path follows a prefix exactly, until it ends early or has a clearly different segment.
// Both are folded.
func diverges(path, prefix string) bool {
	path = strings.TrimPrefix(path, "/")
	for want := range strings.FieldsFuncSeq(prefix, func(r rune) bool { return r == '/' }) {
		if path == "" {
			return true
		}
		var segment string
		segment, path, _ = strings.Cut(path, "/")
		if segment != want {
			return clearlyDiffers(segment, want)
		}
	}
	return false
}

// clearlyDiffers reports whether a segment is a name other than want, wherever a server stops reading it.
func clearlyDiffers(segment, want string) bool {
	const padding = ".+" // Servers trim dots and spaces, and some take "+" for a space.
	want = strings.Trim(want, padding)
	name := make([]byte, 0, 64)
	for _, r := range strings.TrimLeft(segment, padding) {
		switch {
		case len(name) > len(want):
			return true
		case isDoubtful(r):
			if len(name) == 0 || string(name) == want {
				return false
			}
		case string(name) != want || !strings.ContainsRune(padding, r):
			name = utf8.AppendRune(name, r)
		}
	}
	return len(name) > 0 && string(name) != want
}

const (
	scriptSuffix = ".php"
	maxScripts   = 4 // in one path; this limits the work for a request
)

// pathsAfterScript returns the paths that a PHP program may see. It takes "/blog/index.php/a" for "/blog/a" or "/a".
func pathsAfterScript(own, rest string) (paths []string) {
	_, after, _ := strings.Cut(rest, scriptSuffix)
	for after != "" {
		directory, _ := path.Split(strings.TrimSuffix(rest, after))
		tail := strings.TrimPrefix(after, "/")
		paths = append(paths, "/"+tail, own+"/"+tail, own+directory+tail)
		_, after, _ = strings.Cut(after, scriptSuffix)
	}
	return paths
}

// keepPlainHeaders removes the request headers that could give the instance another path than the one that was checked.
// That includes those from trusted proxies, which pass on what they don't know.
func (x *exchange) keepPlainHeaders() {
	maps.DeleteFunc(x.in.Header, func(name string, values []string) bool { return !isPlainHeader(name, values) })
}

func isPlainHeader(name string, values []string) bool {
	// Other names can pass for a server's own variables, such as SCRIPT_NAME.
	if strings.ContainsFunc(name, func(r rune) bool { return !isAlphanumeric(r) && r != '-' }) {
		return false
	}
	if !strings.HasPrefix(name, "X-") {
		return true
	}
	// Proxies describe the visitor's URL in extension headers, which they name after its parts.
	for word := range strings.SplitSeq(name, "-") {
		switch word {
		case "Url", "Uri", "Path", "Prefix", "Script":
			return false
		case "Scheme", "Proto", "Protocol", "Host", "Port":
			if strings.ContainsAny(strings.Join(values, ""), `/\?#`) {
				return false
			}
		}
	}
	return true
}
