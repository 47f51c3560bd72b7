package identity

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/seal"
	"cube/internal/test/memnet"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// roots returns successive roots of one cluster.
func roots(n int) (all []*Root) {
	key, trust := seal.NewKey(), model.Trust{}
	for range n {
		trust = must(WithNewRoot(trust, key, time.Now()))
		all = append(all, must(OpenRoot(&trust, key)))
	}
	return all
}

func (r *Root) member(role api.Role) *Credentials {
	c := must(New(role, "n1"))
	return must(c, c.Install(&model.MemberCredentials{Chain: must(r.Issue(c.Self().Subject, c.Self().PublicKey,
		time.Now()))}))
}

func TestAttackServerCertificates(t *testing.T) {
	all, now := roots(maxRoots+1), time.Now()
	root, previous := all[maxRoots], all[maxRoots-1]
	server, client := root.member(api.RoleServer).Self(), root.member(api.RoleClient)

	spliced := roots(1)[0].member(api.RoleServer).Self()
	spliced.chain = append(spliced.chain, root.certificate)
	der := must(x509.CreateCertificate(rand.Reader, server.template(now), client.Self().chain[0], client.key.Public(),
		client.key))
	byClient := must(newPeer(append([]*x509.Certificate{must(x509.ParseCertificate(der))}, client.Self().chain[:2]...)))

	for _, c := range []struct {
		name string
		peer Peer
		root *Root
		now  time.Time
		want string
	}{
		{"valid", server, root, now, "<nil>"},
		{"after many rotations", server, all[1], now, "<nil>"},
		{"after too many rotations", server, all[0], now, "not signed"},
		{"signed by a replaced root", previous.member(api.RoleServer).Self(), root, now, "not signed"},
		{"self-signed", must(New(api.RoleServer, "")).Self(), root, now, "not signed"},
		{"another cluster's, with our root appended", spliced, root, now, "not signed"},
		{"signed by a client", byClient, root, now, "not signed"},
		{"a client's", client.Self(), root, now, "is not a server certificate"},
		{"clock ahead", server, root, now.Add(time.Hour), "<nil>"},
		{"clock in 1970", server, root, time.Unix(0, 0), "<nil>"},
		{"clock years ahead", server, root, now.AddDate(10, 0, 0), "this machine's clock is probably ahead"},
	} {
		if err := c.peer.VerifyServer(c.root.Pin(), c.now); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", c.name, err, c.want)
		}
	}
}

// TestStandardVerifier checks that tools such as Prometheus accept a server, even after the root has been rotated.
func TestStandardVerifier(t *testing.T) {
	all := roots(3)
	chain := all[2].member(api.RoleServer).Self().chain
	for i, root := range all {
		o := x509.VerifyOptions{DNSName: ServerName, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
		o.Roots.AddCert(root.certificate)
		for _, c := range chain[1:] {
			o.Intermediates.AddCert(c)
		}
		if _, err := chain[0].Verify(o); err != nil {
			t.Errorf("root %d: %v", i, err)
		}
	}
}

func TestAttackLeakedCode(t *testing.T) {
	code := must(NewJoinCode("pin", api.RoleClient, []byte("victim")))
	entered := must(EnterCode(code.Text, "pin"))
	match := func(role api.Role, key string) bool {
		_, ok := entered.Match(&model.Applicant{PublicKey: []byte(key),
			JoinRequest: model.JoinRequest{Role: role, Ticket: entered.mask([]byte(key), code.receipt)}})
		return ok
	}
	if !match(api.RoleClient, "victim") || match(api.RoleClient, "thief") || match(api.RoleServer, "victim") {
		t.Error("the code must match its own key and role, and nothing else")
	}
}

func TestCredentialsFile(t *testing.T) {
	dir := t.TempDir()
	key := func(id string) string { return string(must(Open(dir, api.RoleClient, id)).Self().PublicKey) }
	if first := key("a"); key("a") != first || key("b") == first {
		t.Error("the key must last exactly as long as the node ID")
	}
	if mode := must(os.Stat(filepath.Join(dir, FileName))).Mode(); mode != 0o600 {
		t.Errorf("the file has mode %v", mode)
	}
}

// TestAttackIdleHandshakes checks that members can connect while an attacker holds many handshakes open.
func TestAttackIdleHandshakes(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		root, n := roots(1)[0], memnet.New(1)
		defer n.Close()
		acceptor, host := NewAcceptor(root.member(api.RoleServer)), n.Host("10.0.0.1")
		listener := must(host.Listen(":5556"))
		var pending atomic.Int64
		dial := func() net.Conn {
			out, in := must(host.Dial(t.Context(), "10.0.0.1:5556")), must(listener.Accept())
			pending.Add(1)
			go func() {
				acceptor.Accept(t.Context(), in)
				pending.Add(-1)
			}()
			return out
		}
		for range 1000 {
			dial()
		}
		synctest.Wait()
		for range runtime.GOMAXPROCS(0) { // these stall halfway, after the server has done its part
			config := baseTLS(ProtocolClient)
			config.VerifyConnection = func(tls.ConnectionState) error { <-t.Context().Done(); return io.EOF }
			go tls.Client(dial(), config).Handshake()
		}
		synctest.Wait()
		client, start := root.member(api.RoleClient), time.Now()
		must(client.Connect(t.Context(), dial(), ProtocolClient, client.VerifyServer))
		synctest.Wait()
		if took := time.Since(start); took > time.Second {
			t.Errorf("connecting took %s, with %d pending handshakes", took, pending.Load())
		}
		time.Sleep(nodeHandshakeTimeout + time.Second)
		if pending.Load() != 0 {
			t.Errorf("%d handshakes did not time out", pending.Load())
		}
	})
}

func TestAttackLargeCertificates(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		root, n := roots(1)[0], memnet.New(1)
		defer n.Close()
		acceptor, host := NewAcceptor(root.member(api.RoleServer)), n.Host("10.0.0.1")
		listener, certificate := must(host.Listen(":5556")), *root.member(api.RoleClient).certificate()
		certificate.Certificate = slices.Repeat(certificate.Certificate, 100)
		config := baseTLS(ProtocolJoin)
		config.Certificates = []tls.Certificate{certificate}
		go tls.Client(must(host.Dial(t.Context(), "10.0.0.1:5556")), config).Handshake()
		if _, err := acceptor.Accept(t.Context(), must(listener.Accept())); !errors.Is(err, errLargeCertificate) {
			t.Errorf("got %v", err)
		}
	})
}

// slowConn makes each write take as long as a handshake does on an overloaded server.
type slowConn struct{ net.Conn }

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(250 * time.Millisecond)
	return c.Conn.Write(p)
}

// TestReconnectStorm checks that a server recovers when more nodes connect than it can serve within the timeout.
func TestReconnectStorm(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		const nodes, workTime = 200, 200 * 250 * time.Millisecond
		root, n := roots(1)[0], memnet.New(1)
		defer n.Close()
		acceptor, host := NewAcceptor(root.member(api.RoleServer)), n.Host("10.0.0.1")
		acceptor.cpus[ProtocolClient].free = 1
		listener, client := must(host.Listen(":5556")), root.member(api.RoleClient)
		start := time.Now()
		var connected atomic.Int64
		var all sync.WaitGroup
		for range nodes {
			time.Sleep(handshakeTimeout / nodes)
			all.Go(func() {
				for time.Since(start) < 2*workTime {
					out := must(host.Dial(t.Context(), "10.0.0.1:5556"))
					go client.Connect(t.Context(), out, ProtocolClient, client.VerifyServer)
					if _, err := acceptor.Accept(t.Context(), slowConn{must(listener.Accept())}); err == nil {
						connected.Add(1)
						return
					}
				}
			})
		}
		all.Wait()
		if connected.Load() != nodes {
			t.Errorf("%d of %d nodes connected within %s", connected.Load(), nodes, 2*workTime)
		}
	})
}
