package website

import (
	"io/fs"
	"net/http"
	"path"
	"strings"
)

func (s *Site) serveUI(w http.ResponseWriter, r *http.Request) {
	switch {
	case !s.ui:
		http.Error(w, "The web UI is turned off on this agent. The documentation is at /docs.", http.StatusNotFound)
	case r.URL.Path == "/ui":
		http.Redirect(w, r, "/ui/", http.StatusFound)
	default:
		s.serveFile(w, r, uiFile(r.URL.Path))
	}
}

// uiFile returns the file to serve for a path below /ui/, or "" if there is none. The UI uses client-side routing, so
// all of its pages share one document. That document must not be served for a missing asset, or browsers would report a
// MIME type error instead of the real problem.
func uiFile(urlPath string) string {
	name := strings.TrimPrefix(urlPath, "/ui/")
	isTopLevelFile := !strings.Contains(name, "/") && path.Ext(name) != ""
	switch {
	case IsTerminal(urlPath):
		return "dist/exec.html"
	case !isTopLevelFile && !strings.HasPrefix(name, "assets/"):
		return "dist/index.html"
	case path.Ext(name) == ".html":
		return "" // Only serve HTML documents at paths that have the correct security policy.
	}
	return "dist/" + name
}

// serveFile serves an embedded file. Names with ".." are invalid in an fs.FS, so they are not found.
func (s *Site) serveFile(w http.ResponseWriter, r *http.Request, name string) {
	file, err := s.resources.get(name, func() (*resource, error) { return s.readFile(name) })
	if err != nil {
		http.NotFound(w, r)
		return
	}
	file.ServeHTTP(w, r)
}

// readFile loads an embedded file. The UI's scripts and styles are stored compressed, to keep the binary small.
func (s *Site) readFile(name string) (*resource, error) {
	if !strings.HasPrefix(name, "dist/assets/") {
		plain, err := fs.ReadFile(s.files, name)
		if err != nil {
			return nil, err
		}
		return newResource(name, plain, compress(plain)), nil
	}
	gzipped, err := fs.ReadFile(s.files, name+".gz")
	if err != nil {
		return nil, err
	}
	plain, err := decompress(gzipped)
	if err != nil {
		return nil, err
	}
	return newResource(name, plain, gzipped), nil
}
