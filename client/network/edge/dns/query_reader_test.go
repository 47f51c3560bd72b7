package dns

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// serveOnLoopback returns the server's address for each network.
func serveOnLoopback(t *testing.T) map[string]string {
	s := newServer(t, "")
	udp, tcp := listen(t, "127.0.0.1:0")
	done := make(chan error)
	go func() { done <- s.Serve(t.Context(), udp, tcp) }()
	t.Cleanup(func() { check(t, <-done) })
	return map[string]string{"udp": udp.LocalAddr().String(), "tcp": tcp.Addr().String()}
}

func TestOnlyPlainQueriesAreUnpacked(t *testing.T) {
	opt := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT, Class: maxUDPSize},
		Option: []dns.EDNS0{&dns.EDNS0_PADDING{Padding: make([]byte, 468)}}}
	hip := &dns.HIP{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeHIP}, RendezvousServers: []string{"a."}}
	for network, address := range serveOnLoopback(t) {
		for _, c := range []struct {
			query dns.Msg
			want  int
		}{
			{dns.Msg{}, dns.RcodeSuccess},
			{dns.Msg{Extra: []dns.RR{opt}}, dns.RcodeSuccess},
			{dns.Msg{Extra: []dns.RR{hip}}, dns.RcodeFormatError},
			{dns.Msg{Extra: []dns.RR{opt, hip}}, dns.RcodeFormatError},
			{dns.Msg{Answer: []dns.RR{hip}}, dns.RcodeFormatError},
			{dns.Msg{Ns: []dns.RR{hip}}, dns.RcodeFormatError},
		} {
			client := dns.Client{Net: network, Timeout: time.Minute}
			reply, _, err := client.Exchange(c.query.SetQuestion("db.cube.internal.", dns.TypeA), address)
			check(t, err)
			if reply.Rcode != c.want {
				t.Errorf("over %s: got %s for\n%s", network, dns.RcodeToString[reply.Rcode], &c.query)
			}
		}
	}
}

func TestLargeQueryClosesTheConnection(t *testing.T) {
	conn, err := net.Dial("tcp", serveOnLoopback(t)["tcp"])
	check(t, err)
	defer conn.Close()
	const size = maxUDPSize + 1
	_, err = conn.Write(append(binary.BigEndian.AppendUint16(nil, size), make([]byte, size)...))
	check(t, err)
	if reply, _ := io.ReadAll(conn); len(reply) > 0 {
		t.Errorf("got the reply %q", reply)
	}
}
