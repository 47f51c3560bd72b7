package web

import (
	"strings"
)

const challengePath = "/.well-known/acme-challenge/"

// keyAuthorization returns the response to an HTTP-01 challenge, or "". Unknown tokens are routed like any other path,
// since an instance may run its own ACME client.
func (index *certificateIndex) keyAuthorization(host, path string) string {
	if token, ok := strings.CutPrefix(path, challengePath); ok {
		for _, c := range index.source.Challenges {
			if c.Host == host && c.Token == token {
				return c.KeyAuthorization
			}
		}
	}
	return ""
}
