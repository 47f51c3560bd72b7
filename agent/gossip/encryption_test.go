package gossip

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/internal/protocol/seal"
	"cube/internal/test/memnet"
)

func TestAttackWithoutKey(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		all := cluster(t, n, 1, 1)
		wrong := []*seal.Key{seal.NewKey()}
		stranger := startWith(t, n, "10.0.0.9", Config{Self: server(9), Keys: func() []*seal.Key { return wrong }},
			"10.0.0.1")
		time.Sleep(time.Minute)
		if all[0].status("s9") != "" || len(stranger.Members()) != 1 || stranger.logs.count(errWrongKey.Error()) == 0 {
			t.Errorf("the member sees %v, the stranger sees %v", all[0].alive(), stranger.alive())
		}
		if got := stranger.DiscoverServers(t.Context(), []string{"10.0.0.2"}); !slices.Equal(got, all[0].Servers()) {
			t.Errorf("discovered %v through a client", got)
		}

		n.SetLoss(0)
		raw, err := n.Host("10.0.0.8").Transport(":5557")
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Shutdown()
		ping := []byte("\x00\x81\xa5SeqNo\x01")
		for _, packet := range [][]byte{ping, wrong[0].Seal(packetLabel, ping), testKeys()[0].Seal(packetLabel, ping)} {
			raw.WriteTo(packet, "10.0.0.1:5557")
		}
		time.Sleep(time.Second)
		if got := len(raw.PacketCh()); got != 1 {
			t.Errorf("got %d replies, want one to the ping with the right key", got)
		}
	})
}

// recordingConn keeps a copy of everything written to it.
type recordingConn struct {
	net.Conn
	sent bytes.Buffer
}

func (c *recordingConn) Write(p []byte) (int, error) {
	c.sent.Write(p)
	return c.Conn.Write(p)
}

func TestAttackReplayStream(t *testing.T) {
	receive := func(send func(net.Conn)) ([]byte, error) {
		a, b := net.Pipe()
		var sending sync.WaitGroup
		defer sending.Wait()
		defer b.Close()
		sending.Go(func() { send(a); a.Close() })
		return io.ReadAll(&encryptedConn{Conn: b, keys: testKeys})
	}
	message := bytes.Repeat([]byte("member"), maxRecord)
	wire := &recordingConn{}
	got, err := receive(func(c net.Conn) {
		wire.Conn = c
		(&encryptedConn{Conn: wire, keys: testKeys, dialed: true}).Write(message)
	})
	if err != nil || !bytes.Equal(got, message) || bytes.Contains(wire.sent.Bytes(), []byte("membermember")) {
		t.Fatalf("received %d of %d bytes, or they were not encrypted: %v", len(got), len(message), err)
	}
	got, err = receive(func(c net.Conn) {
		go io.Copy(io.Discard, c)
		c.Write(wire.sent.Bytes())
	})
	if len(got) > 0 || !errors.Is(err, errWrongKey) {
		t.Errorf("accepted %d replayed bytes: %v", len(got), err)
	}
}

// TestAttackReplayFailure replays a report that a member has failed, after that member has refuted it.
func TestAttackReplayFailure(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		n := world(t)
		n.SetLoss(0)
		observer := cluster(t, n, 1, 1)[0]
		raw, err := n.Host("10.0.0.8").Transport(":5557")
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Shutdown()
		dead := testKeys()[0].Seal(packetLabel, []byte("\x05\x82\xabIncarnation\x01\xa4Node\xa9client:n1"))
		n.SetLatency(0, 0)
		for _, want := range []api.MemberStatus{api.MemberFailed, api.MemberAlive} {
			n.Partition([]string{"10.0.0.2"}) // so that it can't refute the report before we look
			raw.WriteTo(dead, "10.0.0.1:5557")
			time.Sleep(10 * time.Millisecond)
			if got := observer.status("n1"); got != want {
				t.Fatalf("the member is %s, want %s", got, want)
			}
			n.Heal()
			await(t, 10*time.Minute, "n1 is alive", func() bool { return observer.status("n1") == api.MemberAlive })
		}
	})
}
