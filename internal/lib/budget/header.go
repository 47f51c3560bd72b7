package budget

import "net/http"

const (
	// FieldBytes is what a header field costs beside its text: an entry in the request's map, and one in a copy.
	FieldBytes = 200
	// URLCopies is how often a request's URL is held: as sent, decoded, and in a redirect or a forwarded request.
	URLCopies = 4
)

// HeaderBytes returns what the head of a parsed request holds.
func HeaderBytes(r *http.Request) int64 {
	n := URLCopies*len(r.RequestURI) + len(r.Method) + len(r.Host)
	for _, header := range [...]http.Header{r.Header, r.Trailer} {
		for name, values := range header {
			n += len(name) + FieldBytes*max(1, len(values))
			for _, value := range values {
				n += len(value)
			}
		}
	}
	return int64(n)
}
