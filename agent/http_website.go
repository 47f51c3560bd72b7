package agent

import (
	"net/http"

	"cube/website"
)

// withWebsite serves the web UI's files and the documentation to everyone, and passes all other requests to next.
//
// If the API requires TLS, so does the UI: a page that was loaded over plain HTTP would also send its token
// unencrypted. The documentation is available without TLS because it explains how to trust the certificate.
func withWebsite(site http.Handler, apiRequiresTLS bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !website.Serves(r.URL.Path):
			next.ServeHTTP(w, r)
		case apiRequiresTLS && isPlainTCP(r) && website.IsUI(r.URL.Path):
			http.Redirect(w, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		default:
			if r.ContentLength == 0 {
				w.Header().Del("Connection") // Allow keep-alive for page assets; see restrictAccess.
			}
			site.ServeHTTP(w, r)
		}
	})
}
