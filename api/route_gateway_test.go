package api

import "testing"

func TestGatewayNames(t *testing.T) {
	j := &Job{Name: "shop:wiki", Tasks: []*Task{{Name: "own", Ports: []Port{{Label: "http"}}}}}
	for auth, want := range map[string]string{
		"own:http": "own.wiki.shop.ns", "sso:4180/a?b=c": "sso.shop.ns", "proxy.sso:80/": "proxy.sso.shop.ns",
		"sso.ops.ns.cube.internal:80/": "sso.ops.ns",
		"sso.cube.internal:80/":        "sso.shop.ns",
		"sso/auth":                     "", "https://sso:80/": "", "10.0.0.1:80/": "",
		"sso:80/a b": "", "sso:80/%": "", ":80/": "",
	} {
		got := ""
		if r := (Route{Auth: auth}); r.validateGateway() == nil {
			got = r.Gateway().Service(j)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", auth, got, want)
		}
	}
}
