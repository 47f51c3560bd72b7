package jobspec

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

const httpPort = "\nport \"http\" { to = 80 }"

// parseWeb parses a task whose body begins on line 3.
func parseWeb(body string) (*api.Job, error) {
	f, err := Parse(fmt.Appendf(nil, "task \"web\" {\nimage = \"x\"\n%s\n}\n", body), "f.hcl", nil)
	if err != nil {
		return nil, err
	}
	return f.Jobs[0], nil
}

func mustParseWeb(t *testing.T, body string) *api.Job {
	t.Helper()
	j, err := parseWeb(body)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func TestBadRoutesAreRefusedWithTheirLine(t *testing.T) {
	const udpPort = "\nport \"dns\" { protocol = \"udp\" }"
	route := func(pattern string) string { return fmt.Sprintf("route %q {}", pattern) + httpPort }
	with := func(key string) string { return `route "A.test/" { ` + key + " }" + httpPort }
	for _, c := range [][2]string{
		{`route "a.test" {}`, "requires a port"},
		{route("a.test") + "\nport \"admin\" {}", "must be one of admin, http"},
		{`route "a.test" {}` + udpPort, "requires a TCP port"},
		{route("a.test") + "\ntype = \"batch\"", "only allowed in service and system jobs"},
		{route("a.test") + "\nroute \"A.test.\" {}", `already routed to task "web"`},
		{route("a.test/x") + "\nroute \"a.test\" { tls = \"off\" }", "same tls"},
		{route("/x"), "use a name such as"},
		{route("web"), "has no domain"},
		{route("*.com"), "has no domain"},
		{route("staging.public-ip"), "has no subdomains"},
		{route("*.public-ip"), "has no subdomains"},
		{route("public-ip") + "\nroute \"Public-IP\" {}", "give one of the two a host name"},
		{`route "public-ip" { tls = "mine" }` + httpPort, "only serves plain HTTP"},
		{`route "public-ip" { password = secret("p") }` + httpPort, `accept that with tls = "off"`},
		{`route "public-ip" { auth = "sso:4180/auth" }` + httpPort, `accept that with tls = "off"`},
		{route("a..test"), "must not be empty"},
		{route("a_b.test"), "only lowercase letters"},
		{route("a.*.test"), "a wildcard must"},
		{route("https://a.test"), "scheme"},
		{route("a.test:8080"), "or a port"},
		{route("10.0.0.1"), "not an IP address"},
		{route("10.1"), "must not be numeric"},
		{route("bücher.test"), "Punycode"},
		{route(strings.Repeat("a.", 400) + "test"), "at most 253"},
		{route("db.CUBE.internal."), "reserved"},
		{route("a.test/x/*"), "remove the *"},
		{route("a.test/x/../y"), "invalid path"},
		{route("a.test/x%2Fy"), "invalid path"},
		{route("a.test/.well-known/acme-challenge"), "reserved"},
		{with(`port = "htp"`), "not defined"},
		{with(`path = "/x"`), "in the label"},
		{with(`host = "b.test"`), "plain name"},
		{`route "main" { host = "" }` + httpPort, "use a name such as"},
		{`route "main" { host = "a_b.test" }` + httpPort, "only lowercase letters"},
		{`route "main" { host = "https://a.test" }` + httpPort, "scheme"},
		{with(`protocol = "grpc"`), "http, https, h2c"},
		{with(`tls = "other:cert"`), "invalid tls"},
		{with(`strip = true`), "requires a path"},
		{with(`canary = 5`), "percentage"},
		{with(`canary = "101%"`), "between"},
		{with(`canary = "NaN%"`), "between"},
		{with(`tls = true`), `use "auto", "off" or`},
		{with(`port = 80`), "use the label"},
		{with(`redirect = "b.test"`), "must start with http://"},
		{with(`redirect = "https://b.test?x"`), "invalid redirect"},
		{with(`redirect = "https://a.test/"`), "to itself"},
		{with(`headers = { A = "x\r\nSet-Cookie: y" }`), "line breaks"},
		{with(`headers = { "A: b" = "x" }`), "invalid header name"},
		{with(`headers = { A = "x", a = "y" }`), "twice"},
		{with(`request_headers = { transfer-ENCODING = "" }`), "cannot be changed"},
		{`expose "5432" {}`, "requires a port"},
		{`expose "sql" {}` + httpPort, "port number"},
		{`expose "0" {}` + httpPort, "between"},
		{`expose "443" {}` + httpPort, "use a route block"},
		{`expose "5557" {}` + udpPort, "are reserved for Cube"},
		{`expose "25" {}` + "\nport \"a\" { static = 25 }", `remove the "static" attribute`},
		{`expose "25" {}` + "\nexpose \"25\" {}" + httpPort, "already exposed"},
		{`expose "25" { from = ["10/8"] }` + httpPort, "invalid network"},
		{`expose "25" { from = [] }` + httpPort, "must not be empty"},
		{`expose "53" { proxy_protocol = true }` + udpPort, "only supported for TCP"},
		{`check "up" { type = "tcp" }` + udpPort, "require a TCP port"},
		{`port "a" { protocol = "sctp" }` + "\ncheck \"up\" { type = \"tcp\" }", "tcp, udp"},
		{`port "a" { on_unhealthy = "cut" }`, "keep, close"},
		{`port "a" { at = 80 }` + httpPort, "already uses service port"},
		{`drain = "-1s"`, "between"},
	} {
		_, err := parseWeb(c[0])
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "f.hcl:3:") || !strings.Contains(text, c[1]) {
			t.Errorf("%.100s\ngot %v, want %q on line 3", c[0], err, c[1])
		}
	}
}

func TestRouteFromVariables(t *testing.T) {
	src := []byte(`task "web" {
  image = "x"
  route "main" {
    host = local.host
    path = var.path
  }
  port "http" { to = 80 }
}
locals { host = "www.${var.domain}" }
variable "domain" {}
variable "path" {}
variable "password" { sensitive = true }
`)
	vars := map[string]string{"domain": "A.test", "path": "/shop/", "password": "x"}
	f, err := Parse(src, "f.hcl", vars)
	if err != nil {
		t.Fatal(err)
	}
	j := f.Jobs[0]
	if !api.SpecEqual(j, mustParseWeb(t, `route "www.a.test/shop" {}`+httpPort)) {
		t.Errorf("got %+v", j.Tasks[0].Routes)
	}
	if got := Locate(j, j.RouteClaims()[0].Errorf("taken").Field); got == nil || got.Line != 3 || got.Column != 3 {
		t.Errorf("a server would report a conflict at %+v", got)
	}
	vars["path"] = "shop"
	if _, err := Parse(src, "f.hcl", vars); !strings.HasPrefix(fmt.Sprint(err), "f.hcl:5:12: invalid path") {
		t.Errorf("got %v", err)
	}
}

func TestRouteConflictWithinAFile(t *testing.T) {
	body := `route "a.test" {}` + httpPort
	_, err := parseWeb(body + "\n}\ntask \"blog\" {\nimage = \"x\"\n" + body)
	if want := `f.hcl:8:1: a.test is already routed to job "web"`; !strings.HasPrefix(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestRouteDefaultsAreCanonicalInJSON(t *testing.T) {
	var j api.Job
	err := json.Unmarshal([]byte(`{"Name": "web", "Tasks": [{"Name": "web", "Image": "x", "Drain": 10000000000,
		"Ports": [{"Label": "http", "To": 80, "Protocol": "tcp", "OnUnhealthy": "keep"}],
		"Routes": [{"Host": "b.test"}, {"Host": "A.test.", "Path": "/", "TLS": "auto", "Protocol": "http"}],
		"Exposes": [{"Listen": 25, "Port": "http", "From": ["10.1.2.3/8", "10.0.0.0/8"]}]}]}`), &j)
	j.Canonicalize()
	want := mustParseWeb(t, `route "a.test" {}
		route "b.test" {}
		expose "25" { from = ["10.0.0.0/8"] }`+httpPort)
	if err != nil || !api.SpecEqual(&j, want) {
		t.Errorf("got %+v, %v", j.Tasks[0], err)
	}
	j.Tasks[0].Routes[0].Path = ".evil.test"
	if j.Validate() == nil {
		t.Error("a path without a leading slash was accepted")
	}
}

func TestRouteChangesAreInPlace(t *testing.T) {
	old := mustParseWeb(t, `route "a.test/x" {}`+httpPort)
	changed := mustParseWeb(t, `drain = "0s"
		route "a.test/x" { canary = "0.5%" }
		expose "25" {}
		port "http" {
			to = 80
			at = 81
			on_unhealthy = "close"
		}`)
	if !api.SameInstance(old.Tasks[0], changed.Tasks[0]) {
		t.Error("the change replaces the instances")
	}
	task := api.DiffJobs(old, changed).Blocks[0]
	var got string
	for _, b := range append(task.Blocks, task) {
		got += fmt.Sprintln(b.Kind, b.Block, b.Name, b.Fields[0].Name, b.Fields[0].New)
	}
	want := `edited port http at 81
edited route a.test/x canary "0.5%"
added expose 25 port "http"
edited task web drain "0s"
`
	if got != want {
		t.Errorf("got diff\n%swant\n%s", got, want)
	}
	changed.Tasks[0].Ports[0].Protocol = api.PortUDP
	if api.SameInstance(old.Tasks[0], changed.Tasks[0]) {
		t.Error("a container cannot change its protocol in place")
	}
}
