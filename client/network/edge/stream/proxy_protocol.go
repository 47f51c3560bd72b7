package stream

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pires/go-proxyproto"
)

// headerTimeout is generous, since a load balancer sends the header as soon as it has connected.
const headerTimeout = 10 * time.Second

var errForgedHeader = errors.New("PROXY header from an untrusted address")

// AcceptProxyHeader returns a listener whose connections from trusted networks must begin with a PROXY header, version
// 1 or 2. These connections report the addresses from the header, so their RemoteAddr and LocalAddr methods block until
// the header has arrived. Other connections are passed on unchanged, so a forged header is treated as a malformed
// request.
func AcceptProxyHeader(l net.Listener, trusted []netip.Prefix) net.Listener {
	return &proxyproto.Listener{Listener: l, ReadHeaderTimeout: headerTimeout, ValidateHeader: checkHeader,
		ConnPolicy: func(o proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
			if contains(trusted, ipOf(o.Upstream)) {
				return proxyproto.REQUIRE, nil
			}
			return proxyproto.SKIP, nil
		}}
}

func checkHeader(h *proxyproto.Header) error {
	if _, tcp := h.SourceAddr.(*net.TCPAddr); !tcp && h.SourceAddr != nil {
		return errors.New("unsupported protocol in PROXY header: must be TCP")
	}
	return nil
}

// origin describes the client's original connection.
type origin struct {
	source, destination net.Addr
	data                []byte // extra bytes read past the PROXY header
}

// readHeader replaces the addresses with those in the PROXY header. Health checks send a header without addresses.
func (o *origin) readHeader(conn net.Conn) error {
	_ = conn.SetReadDeadline(time.Now().Add(headerTimeout))
	r := bufio.NewReader(conn)
	h, err := proxyproto.Read(r)
	if err != nil {
		return err
	}
	if h.Command.IsProxy() && h.SourceAddr != nil {
		o.source, o.destination = h.SourceAddr, h.DestinationAddr
	}
	o.data, _ = r.Peek(r.Buffered())
	return errors.Join(checkHeader(h), conn.SetReadDeadline(time.Time{}))
}

func (o *origin) writeHeader(conn net.Conn) error {
	_, err := proxyproto.HeaderProxyFromAddrs(2, o.source, o.destination).WriteTo(conn)
	return err
}

func isProxyHeader(data []byte) bool {
	return bytes.HasPrefix(data, proxyproto.SIGV2) || bytes.HasPrefix(data, []byte("PROXY TCP"))
}

func contains(networks []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(addr) })
}
