//go:build integration

package e2e

import (
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"cube/internal/test/hello/helloimage"
)

const bindAddress, secondaryAddress = "127.0.176.53", "127.0.176.54"

// TestDNSChallenge gets certificates from Pebble through BIND, for hosts that have no address.
func TestDNSChallenge(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	secret := base64.StdEncoding.EncodeToString([]byte("the key that may change the zone"))
	key := fmt.Sprintf("key \"cube\" {\n\talgorithm hmac-sha256;\n\tsecret %q;\n};\n", secret)
	readOnly := strings.Replace(key, "cube", "reader", 1)
	startBIND(t, key+readOnly)
	secondary := startSecondary(t)
	credentials := write(t, "key", key)
	provider := fmt.Sprintf("provider = \"rfc2136\"\nserver = %q\ntoken = file(%q)\n", bindAddress, credentials)
	f := newHTTPSFleet(t, newPebble(t, false, "dns \"shop.test\" {\n"+provider+"}",
		"dns \"other.test\" {\n"+provider+"alias = \"alias.test\"\n}"), nil)
	f.does("node", "edge", "-allow", "n2")
	run := func(namespace, name, host string) {
		f.does("task", "run", "-detach", "-namespace", namespace, write(t, "site.hcl", fmt.Sprintf(
			"task %q {\ncount = 0\nimage = %q\nport \"http\" {}\nroute %q {}\n}\n", name, helloimage.Tag, host)))
	}
	records := func(name string, want int) {
		t.Helper()
		f.until(fmt.Sprint(name, " has ", want, " records"), func() bool {
			reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeTXT), pebbleResolver)
			return err == nil && len(reply.Answer) == want
		})
	}
	records("_acme-challenge.shop.test", 1) // somebody else's, which must stay

	for wrong, answer := range map[string]string{"hmac-sha256:cube:d3Jvbmc=": "NOTAUTH", readOnly: "REFUSED"} {
		if err := os.WriteFile(credentials, []byte(wrong), 0o600); err != nil {
			t.Fatal(err)
		}
		f.says(1, "answered "+answer+". Check the key", "settings", "apply", write(t, "wrong.hcl", f.ca.settings))
	}
	run("default", "apex", "shop.test")
	run("default", "wildcard", "*.shop.test")
	run("team", "web", "*.other.test")
	f.comesToSay(generous, "namespace team may not use the DNS provider", "route", "-namespace", "team")
	records("_acme-challenge.shop.test", 3)
	f.until("the leader keeps asking the secondary", func() bool { return secondary.queries.Load() >= 8 })
	if strings.Contains(f.ca.received.String(), "/chalZ/") {
		t.Error("the CA was asked to validate before all name servers had the record")
	}
	f.wantOrders("*.other.test", 0)
	f.does("namespace", "set", "team", "-hosts", "*.other.test")
	records("alias.test", 1)

	f.leader().end(t, syscall.SIGKILL)
	secondary.current.Store(true)
	for _, host := range []string{"shop.test", "*.shop.test", "*.other.test"} {
		f.served(strings.Replace(host, "*", "any", 1), "")
		f.wantOrders(host, 1)
	}
	records("_acme-challenge.shop.test", 1)
	records("alias.test", 0)

	f.does("namespace", "set", "review", "-previews", "2", "-preview-domain", "pr.shop.test")
	for _, preview := range []string{"1", "2"} {
		run("review--"+preview, "apex", "shop.test")
		f.served(preview+"-shop.pr.shop.test", "")
		f.wantOrders(preview+"-shop.pr.shop.test", 0)
	}
	f.wantOrders("*.pr.shop.test", 1)
	for _, s := range f.servers {
		if strings.Contains(s.log.String(), secret) {
			t.Errorf("%s logged the key", s.name)
		}
	}
}

// startBIND serves the zone "test" on port 53 and at pebbleResolver.
func startBIND(t *testing.T, key string) {
	// BIND only listens on addresses that an interface has.
	if out, err := exec.Command("ip", "address", "add", bindAddress+"/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	zone := write(t, "zone", `$TTL 1
@ SOA ns1 admin 1 60 60 60 1
@ NS ns1
@ NS ns2
ns1 A `+bindAddress+`
ns2 A `+secondaryAddress+`
_acme-challenge.shop TXT "foreign"
_acme-challenge.other CNAME alias
`)
	_, port, _ := net.SplitHostPort(pebbleResolver)
	config := write(t, "named.conf", key+fmt.Sprintf(`options {
  directory %q; pid-file none; session-keyfile none; recursion no; notify no; dnssec-validation no;
  listen-on { %[2]s; }; listen-on port %[3]s { %[2]s; }; listen-on-v6 { none; };
};
controls {};
zone "test" { type primary; file "zone"; update-policy { grant cube zonesub TXT; }; };
`, filepath.Dir(zone), bindAddress, port))
	cmd := exec.Command(bindProgram(), "-g", "-n1", "-c", config)
	log := &lockedBuffer{}
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: run 'make tools'", err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
}

func bindProgram() string {
	program, _ := filepath.Abs("../../../bin/bind/usr/sbin/named")
	if _, err := os.Stat(program); err != nil {
		return "/usr/sbin/named"
	}
	return program
}

// slowSecondary is a name server that lacks all records until current is set.
type slowSecondary struct {
	current atomic.Bool
	queries atomic.Int32
}

func startSecondary(t *testing.T) *slowSecondary {
	conn, err := net.ListenPacket("udp", secondaryAddress+":53")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	s := &slowSecondary{}
	go dns.ActivateAndServe(nil, conn, s)
	return s
}

func (s *slowSecondary) ServeDNS(w dns.ResponseWriter, r *dns.Msg) {
	s.queries.Add(1)
	if !s.current.Load() {
		w.WriteMsg(new(dns.Msg).SetRcode(r, dns.RcodeNameError))
	} else if reply, err := dns.Exchange(r, pebbleResolver); err == nil {
		w.WriteMsg(reply)
	}
}
