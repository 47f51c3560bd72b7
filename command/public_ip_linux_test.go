package command

import (
	"testing"
	"time"

	"cube/api"
	"cube/client"
)

type publicEdge struct{ webEdge }

func (e publicEdge) Fingerprint(n *api.Node) {
	e.webEdge.Fingerprint(n)
	n.Attributes[api.AttributePublicAddresses] = "203.0.113.7"
}

func TestPublicIPIsAFirstURL(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.c.Clients[0].RestartWith(func(cfg *client.Config) { cfg.EdgeProcess = publicEdge{} })
		u.idles(time.Minute)
		site := taskWithPort("web", "", `route "public-ip" {}`)
		u.runs(0, site)
		u.shows("URL: http://203.0.113.7")
		u.types(0, "route", "http://203.0.113.7")
		u.shows("public-ip")

		u.runs(1, site, "-namespace", "staging")
		u.complains("give one of the two a host name")

		u.allowsPreviews(1)
		u.previews(0, "1", site)
		u.shows("1-public-ip.pr.example.net")
		routes, _, err := u.c.Up().ListRoutes(u.t.Context(), api.Query{Prefix: api.PublicIPHost})
		if err != nil || len(routes) != 1 || routes[0].Job != "web" || routes[0].Certificate != nil {
			u.t.Errorf("got %+v, %v", routes, err)
		}
	})
}
