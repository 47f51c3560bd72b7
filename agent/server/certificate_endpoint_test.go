package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/certificates"
	"cube/agent/server/certificates/certtest"
	"cube/agent/server/ingress"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

const certificateMonth = 30 * 24 * time.Hour

func (m *member) submitTLSRoute(namespace, host, certificate string) error {
	source := fmt.Sprintf("task \"site\" {\nimage = \"web\"\nport \"http\" {}\nroute %q {\ntls = %q\n}\n}\n", host,
		certificate)
	_, err := m.RegisterJobs(asOwner(),
		api.Submission{Source: source, FileName: "site.hcl", Namespace: namespace}, api.WriteMeta{})
	return err
}

// serveCustom stores the certificate "site" and uses it for a.test.
func (m *member) serveCustom(r api.CertificateRequest) {
	m.cluster.t.Helper()
	m.as("root").expect(200, "", "POST /v1/certificates/site", r)
	if err := m.submitTLSRoute("", "a.test", "site"); err != nil {
		m.cluster.t.Fatal(err)
	}
}

// wantServed checks the certificate that edges get. If want is empty, no certificate is expected.
func (m *member) wantServed(want api.CertificateRequest) {
	m.cluster.t.Helper()
	key, err := m.ClusterKey()
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	var got api.CertificateRequest
	for _, c := range new(certificates.EdgeSets).Get(m.Snapshot(), key, true).Certificates {
		got.Chain += string(c.Chain)
		got.Key += string(c.Key)
	}
	if got != want {
		m.cluster.t.Errorf("edges get %+v, want %+v", got, want)
	}
}

func TestCustomCertificateRefusals(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		good, other := certtest.SelfSigned(t, time.Minute, "a.test"), certtest.SelfSigned(t, time.Hour, "*.a.test")
		m.serveCustom(api.CertificateRequest{Chain: good.Key + good.Chain, Key: good.Chain + good.Key})
		for want, r := range map[string]api.CertificateRequest{
			"does not match":       {Chain: good.Chain, Key: other.Key},
			"no certificate found": {Chain: good.Key, Key: good.Key},
			"are swapped":          {Chain: good.Key, Key: good.Chain},
			"no private key found": {Chain: good.Chain},
			"expired on":           certtest.SelfSigned(t, -time.Hour, "a.test"),
			"not valid until":      certtest.SelfSigned(t, 4*certificateMonth, "a.test"),
			"no DNS names":         certtest.SelfSigned(t, time.Hour),
			"in use for a.test":    other,
			"not in the certificate's namespace": {
				CertificateSecrets: api.CertificateSecrets{ChainSecret: "hidden:crt", KeySecret: "hidden:key"}},
		} {
			_, err := m.SetCertificate(asOwner(), "site", r, api.WriteMeta{})
			wantWords(t, err, want)
		}
		m.wantServed(good)
		wantWords(t, m.DeleteCertificate(asOwner(), "site", api.WriteMeta{}), "in use by routes for a.test")
		wantWords(t, m.submitTLSRoute("", "b.test", "site"), "site.hcl:5:")
		wantWords(t, m.submitTLSRoute("", "b.test", "site"), "does not cover b.test")
		wantWords(t, m.submitTLSRoute("shop", "b.test", "site"), "certificate shop:site does not exist")
		wantWords(t, m.submitTLSRoute("", "b.test", "letsencrypt"), "remove the tls setting")
		m.granted("eve", api.RoleAdmin, "shop").expect(200, "[]", "GET /v1/certificates", "")

		time.Sleep(5 * time.Minute)
		wantWords(t, m.submitTLSRoute("", "a.test", "site"), "expired on")
		events := m.as("root").expect(200, "", "GET /v1/jobs/site/timeline", "")
		if n := strings.Count(events, `"certificate"`); n != 1 {
			t.Errorf("got %d warnings about the expiry: %s", n, events)
		}
	})
}

func TestCertificateFollowsSecrets(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		set := func(name, value string) {
			m.as("root").expect(200, "", "PUT /v1/secrets/"+name, value)
			time.Sleep(time.Second)
		}
		first := certtest.SelfSigned(t, certificateMonth, "a.test")
		set("crt", first.Chain)
		set("key", first.Key)
		m.serveCustom(api.CertificateRequest{
			CertificateSecrets: api.CertificateSecrets{ChainSecret: "crt", KeySecret: "key"}})

		second := certtest.SelfSigned(t, certificateMonth, "a.test")
		set("crt", second.Chain)
		m.wantServed(first)
		m.as("root").expect(200, "does not match", "GET /v1/certificates", "")
		set("key", second.Key)
		m.wantServed(second)

		wrong := certtest.SelfSigned(t, certificateMonth, "b.test")
		set("crt", wrong.Chain)
		set("key", wrong.Key)
		m.wantServed(second)
		m.as("root").expect(200, "does not cover a.test", "GET /v1/certificates", "")
	})
}

func TestCertificatesAfterRestore(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		old := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		pair := certtest.SelfSigned(t, certificateMonth, "a.test")
		old.serveCustom(pair)
		key, err := old.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		restore := func(o api.RestoreOptions) *member {
			m := leaderOf(newCluster(t).start(1, "s2", t.TempDir(), nil))
			first := m.Leadership()
			err := m.RestoreSnapshot(asOwner(), bytes.NewReader(old.saved()), api.RestoreOptions{}, api.WriteMeta{})
			wantWords(t, err, "its custom certificates (site)")
			if err := m.RestoreSnapshot(asOwner(), bytes.NewReader(old.saved()), o, api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
			m.leadsAfter(first)
			return m
		}
		restore(api.RestoreOptions{RecoveryKey: key.RecoveryKey()}).wantServed(pair)
		m := restore(api.RestoreOptions{WithoutKey: true})
		m.wantServed(api.CertificateRequest{})
		m.as("root").expect(200, "lost in a restore", "GET /v1/certificates", "")
		m.serveCustom(pair)
		m.wantServed(pair)
	})
}

func TestNoOrderWithoutEdge(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), func(c *Config) {
			c.ACME.Directory = "https://127.0.0.1:1/dir"
			c.ACME.SkipHostCheck = true
		}))
		expiry := time.Now().Add(certificateMonth).Truncate(time.Second)
		m.serveCustom(certtest.SelfSigned(t, certificateMonth, "a.test"))
		wantCode(t, m.submitTLSRoute("shop", "b.test", "auto"), "")
		time.Sleep(time.Minute)
		if p := m.Snapshot().ACMEHost("b.test").Progress; !p.Since.IsZero() {
			t.Errorf("the leader made an attempt: %+v", p)
		}
		m.as("root").expect(200, string(api.ReasonWaitingForEdge), "GET /v1/routes", "")
		if got := m.CertificateMetrics(); got.Pending != 1 || !got.FirstExpiry.Equal(expiry) {
			t.Errorf("got the metrics %+v, want one pending host and an expiry at %s", got, expiry)
		}
		m.granted("eve", api.RoleAdmin, "other").expect(404, "", "POST /v1/certificates/b.test/renew", "{}")
	})
}

func TestChallengeWaitsForEdges(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		n := c.node(1)
		n.row.Edge = &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443}
		n.connect(m)
		n.register(m)
		m.until("ready", func(s *fsm.Snapshot) bool { return s.Node(n.row.ID).Ready() })
		waits := func(want time.Duration) {
			t.Helper()
			start := time.Now()
			if m.AwaitEdges(asOwner()); time.Since(start).Truncate(time.Second) != want {
				t.Errorf("waited for %s, want %s", time.Since(start), want)
			}
		}
		time.AfterFunc(3*time.Second, func() {
			m.Follow(t.Context(), &rpc.FollowRequest{Node: n.row.ID, Incarnation: n.row.Incarnation,
				Subscription: rpc.Subscription{Epoch: n.epoch, Edge: true,
					Certificates: m.CertificatesFor(m.Snapshot(), n.row.ID).Version}})
		})
		waits(3 * time.Second)
		synctest.Wait()
		m.serveCustom(certtest.SelfSigned(t, certificateMonth, "a.test")) // the edge never acknowledges this
		waits(ingress.ChallengeWait)
	})
}

func TestPasswordWaitsForTheCertificate(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := leaderOf(newCluster(t).start(1, "s1", t.TempDir(), nil))
		m.as("root").expect(200, "", "PUT /v1/secrets/site", "right")
		key, err := m.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		var sets certificates.EdgeSets
		versions := map[uint64]bool{}
		for host, waits := range map[string]bool{"shop.org": true, "shop.test": false} {
			file := routedFile("site", `route "`+host+`"`)
			file.Source = strings.Replace(file.Source, "{}", `{ password = secret("site") }`, 1)
			m.as("root").expect(200, "", "POST /v1/jobs", file)
			set := sets.Get(m.Snapshot(), key, true)
			if set.HTTPSOnly[host] != waits || versions[set.Version] {
				t.Errorf("%s: edges get %v in version %d, after %v", host, set.HTTPSOnly, set.Version, versions)
			}
			versions[set.Version] = true
		}
	})
}
