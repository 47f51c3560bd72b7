package httpio

import (
	"net/http"
	"net/url"
	"slices"
)

// IsCrossOrigin reports whether a browser sent r on behalf of a page from another origin. Unlike
// http.CrossOriginProtection, it also covers GET requests, which include images and WebSockets.
func IsCrossOrigin(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	crossSite := site != "" && site != "same-origin" && site != "none"
	if crossSite {
		return true
	}
	pages := slices.Concat(r.Header["Origin"], r.Header["Referer"])
	for _, page := range pages {
		u, err := url.Parse(page)
		if err != nil {
			return true
		}
		if u.Host == "" || u.Host != r.Host {
			return true
		}
	}
	return false
}
