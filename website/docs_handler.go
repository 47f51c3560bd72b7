package website

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
)

// view is the data passed to the templates in layout/pages.html.
type view struct {
	Title   string
	UI      bool // whether this agent serves the web UI
	Groups  []group
	Page    *page
	Query   string
	Results []searchResult
}

// imagesURL serves the diagrams in docs/ and the files in screenshots/.
const imagesURL = "/docs/assets/images/"

// docsAsset returns the file for a path below /docs/assets/. The documentation shares the UI's colors and icon, but
// serves them from its own URLs because the UI may be turned off or require TLS.
func docsAsset(urlPath string) string {
	name := strings.TrimPrefix(urlPath, "/docs/assets/")
	switch name {
	case "docs.css", "docs.js":
		return "layout/" + name
	case "tokens.css":
		return "ui/src/styles/tokens.css"
	case "icon.svg":
		return "dist/icon.svg"
	}
	if dir, name := path.Split(urlPath); dir == imagesURL {
		return map[string]string{".svg": "docs/" + name, ".png": "screenshots/" + name}[path.Ext(name)]
	}
	return ""
}

func (s *Site) serveDocs(w http.ResponseWriter, r *http.Request) {
	if file := docsAsset(r.URL.Path); file != "" {
		s.serveFile(w, r, file)
		return
	}
	isPlain := r.URL.Path == indexURL || path.Ext(r.URL.Path) == ".md"
	if isPlain && s.servePlain(w, r) {
		return
	}
	d, err := s.docs()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	// Also accept URLs that end in a slash, or in the extension of a page that has no Markdown of its own.
	canonical := strings.TrimSuffix(strings.TrimSuffix(r.URL.Path, "/"), ".md")
	p := d.byURL[canonical]
	switch {
	case canonical == "/docs/search":
		s.serveSearch(w, r, d)
	case canonical == "/docs":
		s.servePage(w, r, d, "start", view{Title: "Documentation"})
	case p == nil:
		s.serveUncached(w, http.StatusNotFound, d, "missing", view{Title: "Page not found"})
	case canonical != r.URL.Path:
		http.Redirect(w, r, canonical, http.StatusFound)
	default:
		s.servePage(w, r, d, "article", view{Title: p.Title, Page: p})
	}
}

// servePlain serves llms.txt or a page's Markdown, and returns false if the request is for something else.
func (s *Site) servePlain(w http.ResponseWriter, r *http.Request) bool {
	file, err := s.resources.get(r.URL.Path, func() (*resource, error) {
		text, found := plainFile(r.URL.Path)
		if !found {
			return nil, fs.ErrNotExist
		}
		return newResource(r.URL.Path, []byte(text), compress([]byte(text))), nil
	})
	if err == nil {
		file.ServeHTTP(w, r)
	}
	return err == nil
}

func plainFile(urlPath string) (text string, found bool) {
	if urlPath == indexURL {
		return Index(), true
	}
	return Markdown(strings.TrimSuffix(strings.TrimPrefix(urlPath, "/docs/"), ".md"))
}

func (s *Site) serveSearch(w http.ResponseWriter, r *http.Request, d *documentation) {
	query := strings.TrimSpace(r.URL.Query().Get("q"))
	if len(query) > maxQueryBytes {
		http.Error(w, fmt.Sprintf("The query must be at most %d bytes long.", maxQueryBytes), http.StatusBadRequest)
		return
	}
	if !s.searches.Allow() {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "The server is busy with other searches. Try again in a moment.", http.StatusTooManyRequests)
		return
	}
	results := d.index.search(query)
	w.Header().Set("Vary", "Accept")
	if strings.Contains(r.Header.Get("Accept"), "application/json") {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(results) // This only fails if the client has disconnected.
		return
	}
	s.serveUncached(w, http.StatusOK, d, "search", view{Title: "Search", Query: query, Results: results})
}

func (s *Site) servePage(w http.ResponseWriter, r *http.Request, d *documentation, template string, v view) {
	name := template + ".html"
	if v.Page != nil {
		name = v.Page.URL + ".html"
	}
	file, err := s.resources.get(name, func() (*resource, error) {
		page, err := s.execute(d, template, v)
		if err != nil {
			return nil, err
		}
		return newResource(name, page, compress(page)), nil
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	file.ServeHTTP(w, r)
}

func (s *Site) serveUncached(w http.ResponseWriter, status int, d *documentation, template string, v view) {
	body, err := s.execute(d, template, v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", contentType(".html"))
	w.WriteHeader(status)
	_, _ = w.Write(body) // This only fails if the client has disconnected.
}

func (s *Site) execute(d *documentation, template string, v view) ([]byte, error) {
	v.UI = s.ui
	v.Groups = d.groups
	var out bytes.Buffer
	if err := d.layout.ExecuteTemplate(&out, template, v); err != nil {
		return nil, fmt.Errorf("failed to render the page: %w", err)
	}
	return out.Bytes(), nil
}
