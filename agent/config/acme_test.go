package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInvalidACMEBlock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.hcl")
	dns := func(domain, provider string) string {
		return fmt.Sprintf("dns %q {\nprovider = %q\ncredentials_file = \"key\"\n}\n", domain, provider)
	}
	names := func(list string) string {
		return strings.Replace(dns("a", "cloudflare"), "}", "edge_names = "+list+"\n}", 1)
	}
	for body, want := range map[string]string{
		`directory = "http://ca.test"`: `"directory" must be an https:// URL`,
		`email = "ops"`:                "email must be an address",
		`resolvers = ["dns.test"]`:     "resolvers must be IP addresses",
		`ca_file = "/dev/zero"`:        "ca_file: /dev/zero contains no PEM certificates",
		`eab_key_id = "k"`:             "eab_key_id and eab_key_file must be set together",

		"eab_key_id = \"k\"\neab_key_file = \"/dev/null\"": "eab_key_file: /dev/null must contain",

		dns("*.a", "cloudflare"):                         `dns "*.a": the label must be a domain`,
		dns("a", "bind"):                                 `dns "a": provider must be`,
		dns("a", "rfc2136"):                              `dns "a": set "server"`,
		dns("a", "cloudflare") + dns("A.", "cloudflare"): `dns "A.": the domain already has`,

		names(`["edges"]`):   `dns "a": edge_names must be full names in the domain`,
		names(`["*.a"]`):     `dns "a": edge_names must be full names in the domain`,
		names(`["a", "A."]`): `dns "a": edge_names lists a twice`,
	} {
		if err := os.WriteFile(path, []byte("server {\nacme {\n"+body+"\n}\n}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := new(Config).LoadConfig(path); err == nil || !strings.Contains(err.Error(), "server.acme: "+want) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}
