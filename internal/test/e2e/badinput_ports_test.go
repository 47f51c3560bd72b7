//go:build integration

package e2e

import (
	"bytes"
	"compress/lzw"
	bits "encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
)

// hello returns the first message on the servers' port. Package session describes its format.
func hello(protocol byte, role, sender string) string {
	body := make([]byte, 8) // incarnation
	for _, s := range []string{"", role, sender, "", "", fsm.StateVersions()} {
		body = append(append(body, byte(len(s))), s...)
	}
	return "CUBE\x01" + string(protocol) + string(bits.BigEndian.AppendUint16(nil, uint16(len(body)))) + string(body)
}

// packets sends garbage to the servers' port and the gossip port.
func (v *victim) packets(t *testing.T) {
	const seed = 9
	noise := rand.NewChaCha8([32]byte{seed})
	random := func(n int) string {
		b := make([]byte, n)
		noise.Read(b) // never fails
		return string(b)
	}
	before := peak(t, v.server)
	// Use the server's own keys, so that the garbage gets past the encryption.
	server, err := identity.Open(filepath.Join(v.server.dir, "server"), api.RoleServer, "")
	if err != nil {
		t.Fatal(err)
	}
	sealed := func(packet string) []byte { return server.GossipKeys()[0].Seal("gossip packet", []byte(packet)) }
	ping := sealed(pack(t, 0, map[string]any{"SeqNo": 1}))
	id := server.Self().ID
	for what, text := range map[string]string{
		"noise": random(4096), "more noise": random(1 << 20), "HTTP": "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"TLS":                 "\x16\x03\x01\x00\xff\x01",
		"a preamble too long": "CUBE\x01\x02\xff\xff" + random(1<<16), "a newer version": "CUBE\x63\x02\x00\x00",
		"an unknown protocol":          "CUBE\x01\x09\x00\x00",
		"a hello cut short":            "CUBE\x01\x02\x00\x09\x00\x00\x00\x00\x00\x00\x00\x00\xff",
		"an unknown role":              hello(2, "god", id),
		"a client that votes":          hello(3, "client", id),
		"noise on a session":           hello(2, "server", id) + random(1<<16),
		"noise to Raft":                hello(3, "server", id) + random(1<<16),
		"a node with a path for an ID": hello(2, "client", "../../\x1b[2J\n"),
	} {
		t.Run(what, func(t *testing.T) {
			put(t, dialTCP(t, v.server.bind+":5556"), text)
			for _, protocol := range []string{identity.ProtocolServer, identity.ProtocolJoin} {
				conn, err := server.Connect(t.Context(), dialTCP(t, v.server.bind+":5556"), protocol,
					server.VerifyServer)
				if err != nil {
					t.Fatal(err)
				}
				put(t, conn, text)
			}
			v.unharmed(t, what+" on the servers' port")
		})
	}
	for what, text := range map[string]string{
		"noise": random(4096), "HTTP": "GET / HTTP/1.1\r\n\r\n",
		"two billion members":      pack(t, 6, map[string]any{"Nodes": 1 << 31, "UserStateLen": 0}),
		"a user message of 2 GB":   pack(t, 8, map[string]any{"UserMsgLen": 1 << 31}),
		"members without versions": pack(t, 6, map[string]any{"Nodes": 1, "UserStateLen": 0}) + pack(t, -1, alive(nil)),
		"compressed":               compressed(t, 1<<26),
	} {
		t.Run("a stream of "+what, func(t *testing.T) {
			put(t, dialTCP(t, v.server.bind+":5557"), text)
			put(t, dialTCP(t, v.server.bind+":5557"), "E"+text)
			v.unharmed(t, what+" as a stream of gossip")
		})
	}
	udp, err := net.Dial("udp", net.JoinHostPort(v.server.bind, "5557"))
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	bomb := compressed(t, 1<<26)
	packets := []string{bomb,
		"\x07\x01" + string(bits.BigEndian.AppendUint16(nil, uint16(len(bomb)))) + bomb,
		random(65507 - seal.Overhead), "\x08"}
	for _, versions := range [][]byte{nil, {1}, {0, 0, 0, 0, 0, 0}, {255, 255, 255, 255, 255, 255}} {
		packets = append(packets, pack(t, 4, alive(versions)))
	}
	for kind := range 256 {
		for _, rest := range []string{"", "\x80", "\xdf\xff\xff\xff\xff", "\xdd\xff\xff\xff\xff",
			"\xdb\xff\xff\xff\xff", random(60), random(1400)} {
			packets = append(packets, string([]byte{byte(kind)})+rest)
		}
	}
	for i, p := range packets {
		if _, err := udp.Write(sealed(p)); err != nil {
			t.Fatalf("send %d bytes: %v", len(p), err)
		}
		if i%16 == 0 { // otherwise the kernel would drop packets
			pong(t, udp, ping)
		}
	}
	pong(t, udp, ping)
	v.unharmed(t, "packets of noise")
	if grown := peak(t, v.server) - before; grown > 64<<20 {
		t.Errorf("garbage (seed %d) increased the server's peak memory by %d MiB", seed, grown>>20)
	}
	if err := v.nodesReady(2); err != nil {
		t.Errorf("after the garbage: %v", err)
	}
}

// pong waits for the reply to a gossip ping. By then, all earlier packets have been processed.
func pong(t *testing.T, udp net.Conn, ping []byte) {
	t.Helper()
	answer := make([]byte, 1<<16)
	for begun := time.Now(); time.Since(begun) < patience; {
		if _, err := udp.Write(ping); err != nil {
			t.Fatal(err)
		}
		if err := udp.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := udp.Read(answer); err == nil {
			return
		}
	}
	t.Fatalf("gossip has not answered a ping for %s", patience)
}

func dialTCP(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// put sends text and waits until the server closes the connection.
func put(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	// Either call may fail, because the server closes the connection when it has seen enough. Only a timeout is an
	// error.
	_, _ = io.WriteString(conn, text)
	_ = conn.(interface{ CloseWrite() error }).CloseWrite()
	if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
		t.Errorf("the connection is still open after %s", patience)
	}
}

// pack encodes a gossip message. kind is -1 for a continuation.
func pack(t *testing.T, kind int, body any) string {
	t.Helper()
	var b bytes.Buffer
	if kind >= 0 {
		b.WriteByte(byte(kind))
	}
	if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(body); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func alive(versions []byte) map[string]any {
	return map[string]any{"Incarnation": 1, "Node": "server:x", "Name": "server:x", "Addr": []byte{127, 0, 0, 1},
		"Port": 1, "Meta": []byte("m"), "State": 0, "Vsn": versions}
}

// compressed returns a compressed gossip message of zeros, cut to the size of a packet.
func compressed(t *testing.T, zeros int) string {
	t.Helper()
	var b bytes.Buffer
	w := lzw.NewWriter(&b, lzw.LSB, 8)
	if _, err := w.Write(make([]byte, zeros)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	m := pack(t, 9, map[string]any{"Algo": 0, "Buf": b.Bytes()})
	return m[:min(len(m), 65450)]
}
