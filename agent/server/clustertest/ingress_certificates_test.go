package clustertest

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/network/certificates"
	"cube/agent/server/network/certificates/certtest"
	"cube/agent/server/network/ingress"
	"cube/api"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

const certificateMonth = 30 * 24 * time.Hour

func submitTLSRoute(m *cubetest.Server, namespace, host, certificate string) error {
	source := fmt.Sprintf("task \"site\" {\nimage = \"web\"\nport \"http\" {}\nroute %q {\ntls = %q\n}\n}\n", host,
		certificate)
	_, err := m.Jobs.RegisterJobs(cubetest.AsOwner(),
		api.Submission{Source: source, FileName: "site.hcl", Namespace: namespace}, api.WriteMeta{})
	return err
}

// serveCustom stores the certificate "site" and uses it for a.test.
func serveCustom(m *cubetest.Server, r api.CertificateRequest) {
	m.T.Helper()
	m.As("root").Expect(200, "", "POST /v1/certificates/site", r)
	if err := submitTLSRoute(m, "", "a.test", "site"); err != nil {
		m.T.Fatal(err)
	}
}

// wantServed checks the certificate that edges get. If want is empty, no certificate is expected.
func wantServed(m *cubetest.Server, want api.CertificateRequest) {
	m.T.Helper()
	key, err := m.Keyring.ClusterKey()
	if err != nil {
		m.T.Fatal(err)
	}
	var got api.CertificateRequest
	for _, c := range new(certificates.EdgeSets).Get(m.Snapshot(), &certificates.Authority{}, key, true).Certificates {
		got.Chain += string(c.Chain)
		got.Key += string(c.Key)
	}
	if got != want {
		m.T.Errorf("edges get %+v, want %+v", got, want)
	}
}

func TestCustomCertificateRefusals(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		good, other := certtest.SelfSigned(t, time.Minute, "a.test"), certtest.SelfSigned(t, time.Hour, "*.a.test")
		serveCustom(m, api.CertificateRequest{Chain: good.Key + good.Chain, Key: good.Chain + good.Key})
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
			_, err := m.Ingress.SetCertificate(cubetest.AsOwner(), "site", r, api.WriteMeta{})
			cubetest.WantWords(t, err, want)
		}
		wantServed(m, good)
		cubetest.WantWords(t, m.Ingress.DeleteCertificate(cubetest.AsOwner(), "site", api.WriteMeta{}), "in use by routes for a.test")
		cubetest.WantWords(t, submitTLSRoute(m, "", "b.test", "site"), "site.hcl:5:")
		cubetest.WantWords(t, submitTLSRoute(m, "", "b.test", "site"), "does not cover b.test")
		cubetest.WantWords(t, submitTLSRoute(m, "shop", "b.test", "site"), "certificate shop:site does not exist")
		cubetest.WantWords(t, submitTLSRoute(m, "", "b.test", "letsencrypt"), "remove the tls setting")
		m.Granted("eve", api.RoleAdmin, "shop").Expect(200, "[]", "GET /v1/certificates", "")

		time.Sleep(5 * time.Minute)
		cubetest.WantWords(t, submitTLSRoute(m, "", "a.test", "site"), "expired on")
		events := m.As("root").Expect(200, "", "GET /v1/jobs/site/timeline", "")
		if n := strings.Count(events, `"certificate"`); n != 1 {
			t.Errorf("got %d warnings about the expiry: %s", n, events)
		}
	})
}

func TestCertificateFollowsSecrets(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		set := func(name, value string) {
			m.As("root").Expect(200, "", "PUT /v1/secrets/"+name, value)
			time.Sleep(time.Second)
		}
		first := certtest.SelfSigned(t, certificateMonth, "a.test")
		set("crt", first.Chain)
		set("key", first.Key)
		serveCustom(m, api.CertificateRequest{
			CertificateSecrets: api.CertificateSecrets{ChainSecret: "crt", KeySecret: "key"}})

		second := certtest.SelfSigned(t, certificateMonth, "a.test")
		set("crt", second.Chain)
		wantServed(m, first)
		m.As("root").Expect(200, "does not match", "GET /v1/certificates", "")
		set("key", second.Key)
		wantServed(m, second)

		wrong := certtest.SelfSigned(t, certificateMonth, "b.test")
		set("crt", wrong.Chain)
		set("key", wrong.Key)
		wantServed(m, second)
		m.As("root").Expect(200, "does not cover a.test", "GET /v1/certificates", "")
	})
}

func TestCertificatesAfterRestore(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		old := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		pair := certtest.SelfSigned(t, certificateMonth, "a.test")
		serveCustom(old, pair)
		key, err := old.Keyring.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		restore := func(o api.RestoreOptions) *cubetest.Server {
			m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s2"))
			first := m.Replica.Leadership()
			err := m.Snapshots.RestoreSnapshot(cubetest.AsOwner(), bytes.NewReader(old.SaveSnapshot()),
				api.RestoreOptions{}, api.WriteMeta{})
			cubetest.WantWords(t, err, "its custom certificates (site)")
			if err := m.Snapshots.RestoreSnapshot(cubetest.AsOwner(), bytes.NewReader(old.SaveSnapshot()), o,
				api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
			m.LeadsAfter(first)
			return m
		}
		wantServed(restore(api.RestoreOptions{RecoveryKey: key.RecoveryKey()}), pair)
		m := restore(api.RestoreOptions{WithoutKey: true})
		wantServed(m, api.CertificateRequest{})
		m.As("root").Expect(200, "lost in a restore", "GET /v1/certificates", "")
		serveCustom(m, pair)
		wantServed(m, pair)
	})
}

func TestNoOrderWithoutEdge(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		m.Configure(api.Settings{ACME: api.ACMESettings{Directory: "https://127.0.0.1:1/dir", CheckHosts: new(false)}})
		expiry := time.Now().Add(certificateMonth).Truncate(time.Second)
		serveCustom(m, certtest.SelfSigned(t, certificateMonth, "a.test"))
		cubetest.WantCode(t, submitTLSRoute(m, "shop", "b.test", "auto"), "")
		time.Sleep(time.Minute)
		if p := m.Snapshot().ACMEHost("b.test").Progress; !p.Since.IsZero() {
			t.Errorf("the leader made an attempt: %+v", p)
		}
		m.As("root").Expect(200, string(reason.WaitingForEdge), "GET /v1/routes", "")
		if got := m.Ingress.CertificateMetrics(); got.Pending != 1 || !got.FirstExpiry.Equal(expiry) {
			t.Errorf("got the metrics %+v, want one pending host and an expiry at %s", got, expiry)
		}
		m.Granted("eve", api.RoleAdmin, "other").Expect(404, "", "POST /v1/certificates/b.test/renew", "{}")
	})
}

func TestChallengeWaitsForEdges(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		n := c.FakeNode(1)
		n.Row.Edge = &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443}
		n.Connect(m)
		n.Register(m)
		m.Until("ready", func(s *fsm.Snapshot) bool { return s.Node(n.Row.ID).Ready() })
		waits := func(want time.Duration) {
			t.Helper()
			start := time.Now()
			m.Ingress.AwaitEdges(cubetest.AsOwner())
			if time.Since(start).Truncate(time.Second) != want {
				t.Errorf("waited for %s, want %s", time.Since(start), want)
			}
		}
		time.AfterFunc(3*time.Second, func() {
			m.Ingress.Follow(t.Context(), &rpc.FollowRequest{Node: n.Row.ID, Incarnation: n.Row.Incarnation,
				Subscription: rpc.Subscription{Epoch: n.Epoch, Edge: true,
					Certificates: m.Ingress.CertificatesFor(m.Snapshot(), n.Row.ID).Version}})
		})
		waits(3 * time.Second)
		synctest.Wait()
		serveCustom(m, certtest.SelfSigned(t, certificateMonth, "a.test")) // the edge never acknowledges this
		waits(ingress.ChallengeWait)
	})
}

func TestPasswordWaitsForTheCertificate(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		m.As("root").Expect(200, "", "PUT /v1/secrets/site", "right")
		key, err := m.Keyring.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		var sets certificates.EdgeSets
		versions := map[uint64]bool{}
		for host, waits := range map[string]bool{"shop.org": true, "shop.test": false} {
			file := routedFile("site", `route "`+host+`"`)
			file.Source = strings.Replace(file.Source, "{}", `{ password = secret("site") }`, 1)
			m.As("root").Expect(200, "", "POST /v1/jobs", file)
			set := sets.Get(m.Snapshot(), &certificates.Authority{}, key, true)
			if set.HTTPSOnly[host] != waits || versions[set.Version] {
				t.Errorf("%s: edges get %v in version %d, after %v", host, set.HTTPSOnly, set.Version, versions)
			}
			versions[set.Version] = true
		}
	})
}
