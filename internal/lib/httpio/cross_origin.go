package httpio

import (
	"net/http"
	"net/url"
	"slices"
)

// IsCrossOrigin reports whether a browser sent r on behalf of a page from another origin. Unlike
// http.CrossOriginProtection, it also covers GET requests, which include images and WebSockets.
func IsCrossOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return true
	}
	return slices.ContainsFunc(slices.Concat(r.Header["Origin"], r.Header["Referer"]), func(page string) bool {
		u, err := url.Parse(page)
		return err != nil || u.Host == "" || u.Host != r.Host
	})
}
