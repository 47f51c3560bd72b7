package certificates

import (
	"testing"

	"cube/api"
)

func TestPasswordNeedsHTTPS(t *testing.T) {
	for _, c := range []struct {
		authority Authority
		host, tls string
		want      bool
	}{
		{host: "shop.org", want: true},
		{host: "*.shop.org", want: true},
		{host: "shop.test", tls: "custom", want: true},
		{host: "shop.test", authority: Authority{Directory: "https://ca.test"}, want: true},
		{host: "shop.test"},
		{host: "*.localhost"},
		{host: "shop.org", tls: api.RouteTLSOff},
		{host: "shop.org", authority: Authority{Dev: true}},
		{host: "shop.org", authority: Authority{Disabled: true}},
	} {
		r := api.Route{Host: c.host, TLS: c.tls, Password: api.SecretPlaceholder("site")}
		if got := c.authority.PasswordNeedsHTTPS(&r); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
