package convert

import (
	"fmt"
	"strings"
	"testing"

	"cube/jobspec/shell"
)

// TestProbes checks that a health check only becomes an HTTP check if its command is clearly a simple request.
func TestProbes(t *testing.T) {
	for command, want := range map[string]string{
		"curl -f http://localhost:8080/health":                           `8080 /health Host="localhost:8080"`,
		"curl -fsSL -o /dev/null -m 3 http://127.0.0.1/ || exit 1":       `80 / Host="127.0.0.1"`,
		"/usr/bin/curl --fail --silent localhost:3000/a?b=1 > /dev/null": `3000 /a?b=1 Host="localhost:3000"`,
		"wget -q --header='Host: a.example' --tries=1 localhost/x":       `80 /x Host="a.example"`,
		"curl -f -I http://[::1]:9000":                                   `9000 / HEAD Host="[::1]:9000"`,
		"curl -f -X POST -H 'Host: shop.example' 0.0.0.0:80/x":           `80 /x POST Host="shop.example"`,
		"wget --no-verbose --spider http://localhost:9090/-/healthy":     `9090 /-/healthy Host="localhost:9090"`,
		"wget -qO- http://localhost/ping 2>&1":                           `80 /ping Host="localhost"`,
		"wget -q -O /dev/null http://localhost:81/ || false":             `81 / Host="localhost:81"`,
		"curl -f https://localhost/":                                     "", // TLS
		"curl -f http://db:8080/":                                        "", // another host
		"curl -f http://localhost:8080/ | grep ok":                       "", // checks the response
		"curl -f localhost:1/ && curl -f localhost:2/":                   "",
		"curl -f http://user:password@localhost/":                        "",
		"curl -f http://localhost:${PORT}/":                              "",
		"curl -s http://localhost/":                                      "", // accepts any status
		"curl -f -d x http://localhost/":                                 "", // sends data
		"curl -f -o":                                                     "",
		"pg_isready -U shop":                                             "",
		"curl":                                                           "",
	} {
		line, _, err := shell.Split(command)
		if err != nil {
			t.Fatalf("%q: %v", command, err)
		}
		got := ""
		if p, clear := readProbe(line); clear {
			got = strings.TrimSpace(fmt.Sprintf("%d %s %s", p.port, p.path, p.method))
			for _, h := range p.headers {
				got += " " + h.key + "=" + h.value
			}
		}
		if got != want {
			t.Errorf("%q is %q, not %q", command, got, want)
		}
	}
}
