// Package website serves the web UI at /ui/ and the documentation at /docs from files that are built into the binary.
// Everything here is public: it contains no data from the cluster, so nobody needs a token to read it.
// For coding agents, /llms.txt lists the pages, and each is also served as Markdown.
//
// The documentation's source is the Markdown in docs/, and its HTML, CSS and JavaScript are in layout/.
// The UI's source is in ui/. Its build output in dist/ is committed, so building Cube only requires Go.
package website

import (
	"embed"
	"io/fs"
	"net/http"
	"strings"
	"sync"

	"golang.org/x/time/rate"
)

//go:embed docs screenshots layout dist ui/src/styles/tokens.css
var embedded embed.FS

// Site is the HTTP handler for the paths that Serves accepts. Responses are built on first request, so the site uses no
// CPU or memory until someone visits it.
type Site struct {
	files     fs.FS
	ui        bool
	docs      func() (*documentation, error)
	resources resourceCache
	searches  *rate.Limiter
}

// New returns the site. If ui is false, it only serves the documentation.
func New(ui bool) *Site {
	docs := sync.OnceValues(func() (*documentation, error) { return loadDocumentation(embedded) })
	return &Site{files: embedded, ui: ui, docs: docs, searches: rate.NewLimiter(searchesPerSecond, searchBurst)}
}

// Serves reports whether path belongs to the site rather than to the API.
func Serves(path string) bool {
	return path == "/" || path == indexURL || IsUI(path) || isUnder(path, "/docs")
}

// IsUI reports whether path belongs to the web UI. Unlike the documentation, the UI handles tokens.
func IsUI(path string) bool { return isUnder(path, "/ui") }

// IsTerminal reports whether path is the page that opens a terminal in an instance.
func IsTerminal(path string) bool { return strings.HasPrefix(path, "/ui/exec/") }

// FollowsLink reports whether r loads a UI or documentation page as a top-level document. Other websites may link to
// those pages, except for the terminal, which starts a process as soon as it opens.
func FollowsLink(r *http.Request) bool {
	if r.Method != http.MethodGet || !Serves(r.URL.Path) || IsTerminal(r.URL.Path) {
		return false
	}
	// Browsers only send Sec-Fetch-Dest to HTTPS and loopback addresses.
	destination := r.Header.Get("Sec-Fetch-Dest")
	if destination == "" {
		return r.Header.Get("Origin") == ""
	}
	return destination == "document"
}

func isUnder(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setSecurityHeaders(w.Header(), r.URL.Path)
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "This page only supports GET and HEAD.", http.StatusMethodNotAllowed)
	case IsUI(r.URL.Path):
		s.serveUI(w, r)
	case r.URL.Path == "/" && s.ui:
		http.Redirect(w, r, "/ui/", http.StatusFound)
	case r.URL.Path == "/":
		http.Redirect(w, r, "/docs", http.StatusFound)
	default:
		s.serveDocs(w, r)
	}
}
