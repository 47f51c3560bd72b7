package web

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"

	"cube/api"
	"cube/internal/model"
)

// cookieIndex maps the values of a sticky cookie to instances. The values are hashes, so they don't reveal an
// instance's address and all edges can compute them without sharing a key.
type cookieIndex struct {
	source    *model.Service
	name      string
	instances map[string]api.ID
}

func cookieValue(service string, id api.ID) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", service, uint64(id)))
	return hex.EncodeToString(sum[:12])
}

// cookieName returns the name of the sticky cookie. Each service has its own cookie, because several services can share
// a host.
func cookieName(service string) string { return "sticky_" + cookieValue(service, 0)[:8] }

// stickyInstance returns the instance that the request's cookie refers to, or 0.
func (x *exchange) stickyInstance(service *model.Service) api.ID {
	if !x.route.Sticky {
		return 0
	}
	index := x.route.cookies.Load()
	if index == nil || index.source != service {
		index = &cookieIndex{source: service, name: cookieName(service.Name), instances: map[string]api.ID{}}
		for _, e := range service.Endpoints {
			index.instances[cookieValue(service.Name, e.ID)] = e.ID
		}
		x.route.cookies.Store(index)
	}
	cookie, err := x.in.Cookie(index.name)
	if err != nil {
		return 0
	}
	return index.instances[cookie.Value]
}

func (x *exchange) stickTo(id api.ID) {
	http.SetCookie(x.w, &http.Cookie{Name: cookieName(x.route.Service), Value: cookieValue(x.route.Service, id),
		Path: "/", HttpOnly: true, Secure: x.origin.https, SameSite: http.SameSiteLaxMode})
}
