package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEdgeBlock(t *testing.T) {
	for text, want := range map[string]string{
		``:                         "{false  0 0 [] false []}",
		`edge {}`:                  "{true  0 0 [] false []}",
		`edge { enabled = false }`: "{false ",

		"bind = \"10.0.0.4\"\nedge {}":                "{true 10.0.0.4 0",
		"bind = \"10.0.0.4\"\nedge { bind = \"::\" }": "{true  0",
		"edge {}\nclient { enabled = false }":         "set -client",

		`edge { bind = "eth0" }`:         "agent.hcl:1: edge.bind must be an IP address",
		`edge { http_port = 0 }`:         "edge.http_port must be between 1 and 65535",
		`edge { https_port = 80 }`:       "must be different",
		`edge { proxy_protocol = true }`: "requires edge.trusted_proxies",

		`edge { trusted_proxies = ["10.1.2.3/8", "::1"] }`: "[10.0.0.0/8 ::1/128]",
		`edge { trusted_proxies = ["lb"] }`:                `got "lb"`,
		`edge { public_addresses = ["192.0.2.1"] }`:        "[192.0.2.1]",
		`edge { public_addresses = ["::1"] }`:              "that other machines can reach",
	} {
		path := filepath.Join(t.TempDir(), "agent.hcl")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c := Config{Client: Client{Enabled: true}}
		err := c.LoadConfig(path)
		if err == nil {
			err = c.completeEdge()
		}
		got := fmt.Sprint(c.Edge)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
