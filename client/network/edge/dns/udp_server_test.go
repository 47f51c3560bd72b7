package dns

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

type floodReader struct{ dns.Reader }

func (floodReader) ReadUDP(*net.UDPConn, time.Duration) ([]byte, *dns.SessionUDP, error) {
	return make([]byte, headerSize), nil, nil
}

func TestFloodIsReadAsFastAsItIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newUDPServer(nil, func(dns.ResponseWriter, *dns.Msg) {}, 2)
		reader := server.DecorateReader(floodReader{})
		read := make(chan struct{}, 3)
		go func() {
			for range 3 {
				_, _, _ = reader.ReadUDP(nil, 0)
				read <- struct{}{}
			}
		}()
		synctest.Wait()
		if len(read) != 2 {
			t.Errorf("%d queries are in flight, want 2", len(read))
		}
		server.Handler.ServeDNS(nil, nil)
	})
}

func TestBadQueriesFreeTheirSlots(t *testing.T) {
	udp, _ := listen(t, "127.0.0.1:0")
	handled := make(chan struct{})
	server := newUDPServer(udp, func(dns.ResponseWriter, *dns.Msg) { close(handled) }, 1)
	go server.ActivateAndServe()
	defer server.Shutdown()
	conn, err := net.Dial("udp", udp.LocalAddr().String())
	check(t, err)
	defer conn.Close()
	good, err := new(dns.Msg).SetQuestion("db.", dns.TypeA).Pack()
	check(t, err)
	tooShort, noQuestion, cutOff := good[:1], make([]byte, headerSize), good[:headerSize+1]
	for _, query := range [][]byte{tooShort, noQuestion, cutOff, good} {
		_, err := conn.Write(query)
		check(t, err)
	}
	<-handled
}
