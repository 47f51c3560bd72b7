package web

import (
	"testing"

	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

func TestProxiesConnectWithoutACertificate(t *testing.T) {
	e := newEdge(t)
	e.serve(says("web"))
	e.setCertificates()
	e.transport.TLSClientConfig.InsecureSkipVerify = true
	equal(t, "health check without a server name", e.get("https://127.0.0.1"+ReadyPath).status, 200)
	equal(t, "request without a server name", e.get("https://127.0.0.1", "Host: web.test").body, "web")
	e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: &rpc.CertificateSet{Version: 2,
		Challenges: []model.Challenge{{Host: "web.test", Token: "token", KeyAuthorization: "token.key"}}}})
	equal(t, "challenge through an unlisted CDN", e.get("https://web.test"+challengePath+"token").body, "token.key")
	equal(t, "request through an unlisted CDN", e.get("https://web.test").status, 421)

	e = newEdge(t, trustLoopback)
	e.serve(says("web"))
	e.setCertificates()
	e.transport.TLSClientConfig.InsecureSkipVerify = true
	equal(t, "trusted proxy with its own server name", e.get("https://origin.test", "Host: web.test").body, "web")
}
