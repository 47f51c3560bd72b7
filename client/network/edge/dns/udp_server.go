package dns

import (
	"net"
	"time"

	"github.com/miekg/dns"
)

// maxUDPQueries is more than can be forwarded at once, so that slow name servers never hold up other queries.
const maxUDPQueries = 2*nodeForwards + guaranteedForwards*maxClients

// newUDPServer returns a server that stops reading while it has limit queries in flight. The DNS library starts a
// goroutine for each query, and a flood arrives faster than they end.
func newUDPServer(conn net.PacketConn, handle dns.HandlerFunc, limit int) *dns.Server {
	slots := make(chan struct{}, limit)
	return &dns.Server{
		PacketConn:     conn,
		UDPSize:        maxUDPSize,
		DecorateReader: func(r dns.Reader) dns.Reader { return slotReader{newQueryReader(r), slots} },
		// Each query ends in exactly one of three ways: it is rejected, invalid or handled.
		MsgAcceptFunc: func(h dns.Header) dns.MsgAcceptAction {
			action := dns.DefaultMsgAcceptFunc(h)
			if action != dns.MsgAccept {
				<-slots
			}
			return action
		},
		MsgInvalidFunc: func([]byte, error) { <-slots },
		Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			handle(w, query)
			<-slots
		}),
	}
}

// slotReader takes a slot for each query that it returns.
type slotReader struct {
	dns.Reader
	slots chan<- struct{}
}

func (r slotReader) ReadUDP(conn *net.UDPConn, timeout time.Duration) ([]byte, *dns.SessionUDP, error) {
	query, session, err := r.Reader.ReadUDP(conn, timeout)
	if err == nil {
		r.slots <- struct{}{}
	}
	return query, session, err
}
