//go:build integration

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"

	"cube/internal/test/waittest"
)

const exposedEcho = `
  port "tcp" { to = 7 }
  port "udp" {
    to       = 7
    protocol = "udp"
  }
  expose "7001" { port = "tcp" }
  expose "7002" { port = "udp" }
  expose "7003" {
    port           = "tcp"
    proxy_protocol = true
  }
  expose "7004" {
    port = "tcp"
    from = ["203.0.113.0/24"]
  }
`

// The server's machine acts as the load balancer.
const behindBalancer = `edge {
  trusted_proxies = ["10.77.0.100/32"]
  proxy_protocol  = true
}
`

func TestRoutingOfExposedPorts(t *testing.T) {
	t.Parallel()
	r := newRouting(t, "-config", write(t, "edge.hcl", behindBalancer))
	w := workload{name: "echo", args: `"-echo-on", ":7"`, task: exposedEcho + on("n1")}
	r.deploy(w)
	var flows []net.Conn
	for _, edge := range r.edges {
		for ip, client := range map[string]string{edge.host.ip: routerIP, edge.host.ip6: routerIP6} {
			at := func(port string) string { return net.JoinHostPort(ip, port) }
			flow := r.router.connect(t, "udp", at("7002"))
			r.awaitEcho(flow)
			flows = append(flows, flow)

			conn := r.router.connect(t, "tcp", at("7001"))
			echoes(t, conn, conn)
			conn.Close()
			conn = r.router.connect(t, "tcp", at("7003"))
			seesClient(t, conn, conn.LocalAddr().String())

			web := &target{from: r.router.network, address: at("80"), host: w.host(), path: "/work?"}
			if got := web.must(t, http.MethodGet).Header.Get("X-Forwarded-For"); got != client {
				t.Errorf("X-Forwarded-For is %q, want %q", got, client)
			}
		}
		r.proxyProtocol(t, edge, w)
	}
	r.replace(&w)
	for _, flow := range flows {
		r.awaitEcho(flow) // A client that keeps its socket must reach the new instance.
	}
}

func (r *routing) awaitEcho(flow net.Conn) {
	r.t.Helper()
	want := time.Now().String()
	waittest.Eventually(r.t, fmt.Sprint("UDP to ", flow.RemoteAddr(), " works"), 20*time.Second, func() error {
		flow.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(flow, want) // Read reports the failure
		buffer := make([]byte, 100)
		if n, err := flow.Read(buffer); string(buffer[:n]) != want {
			return fmt.Errorf("got %q, %v", buffer[:n], err)
		}
		return nil
	})
}

// seesClient checks the PROXY header that the instance has echoed.
func seesClient(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	defer conn.Close()
	from := bufio.NewReader(conn)
	if h, err := proxyproto.Read(from); err != nil || h.Version != 2 || h.SourceAddr.String() != want {
		t.Fatalf("the instance got the PROXY header %+v, %v; want the client %s", h, err, want)
	}
	echoes(t, conn, from)
}

func (r *routing) proxyProtocol(t *testing.T, edge *process, w workload) {
	client := &net.TCPAddr{IP: net.IPv4(203, 0, 113, 9), Port: 4711}
	public := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 80}
	header, err := proxyproto.HeaderProxyFromAddrs(2, client, public).Format()
	if err != nil {
		t.Fatal(err)
	}
	announce := func(from *machine, port string) net.Conn {
		conn := from.connect(t, "tcp", edge.bind+port)
		if _, err := conn.Write(header); err != nil {
			t.Fatal(err)
		}
		return conn
	}
	balancer := r.servers[0].host
	seesClient(t, announce(balancer, ":7003"), client.String())
	allowed := announce(balancer, ":7004")
	echoes(t, allowed, allowed)
	allowed.Close()
	web := func(from *machine) *target {
		conn := announce(from, ":80")
		return &target{host: w.host(), path: "/work?",
			idle: []*keptConn{{conn, bufio.NewReader(conn), time.Now().Add(time.Hour)}}}
	}
	if got := web(balancer).must(t, http.MethodGet).Header.Get("X-Forwarded-For"); got != client.IP.String() {
		t.Errorf("behind the load balancer, X-Forwarded-For is %q", got)
	}

	if a := web(r.router).ask(http.MethodGet); a.err == nil {
		t.Errorf("a request with a forged PROXY header was served: %v", a.Header)
	}
	for _, port := range []string{":7001", ":7004"} {
		conn, err := r.router.dial(t.Context(), "tcp", edge.bind+port)
		if err != nil {
			continue // reset immediately
		}
		conn.SetDeadline(time.Now().Add(patience))
		conn.Write(header) // it may have been reset
		if n, err := conn.Read(make([]byte, 1)); n > 0 || os.IsTimeout(err) {
			t.Errorf("port %s accepted a forged PROXY header: read %d bytes, %v", port, n, err)
		}
		conn.Close()
	}
}
