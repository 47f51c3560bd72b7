package gossip

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"cube/internal/lib/budget"
	"cube/internal/protocol/seal"
)

// Gossip is encrypted in the transport rather than with memberlist's keyring, for two reasons. First, the filters need
// to see the plaintext, because a compromised node has the key too. Second, memberlist's 96-bit random nonces are only
// safe for 2^32 messages, which 5,000 members send within days.

const (
	packetLabel = "gossip packet"

	// The first byte on a stream identifies the stream's type.
	streamEncrypted = 'E'
	streamDiscovery = '?'

	saltSize  = 16
	maxRecord = 32 << 10 // bytes of plaintext
)

var (
	errNoKey    = errors.New("this agent has no gossip key yet")
	errWrongKey = errors.New("the peer has a different gossip key or bootstrap key")
)

// keyring returns the current keys. The first key is used for encryption.
type keyring func() []*seal.Key

func (k keyring) seal(label string, plaintext []byte) ([]byte, error) {
	keys := k()
	if len(keys) == 0 {
		return nil, errNoKey
	}
	return keys[0].Seal(label, plaintext), nil
}

func (k keyring) open(label string, sealed []byte) ([]byte, error) {
	for _, key := range k() {
		if plaintext, err := key.Open(label, sealed); err == nil {
			return plaintext, nil
		}
	}
	return nil, errWrongKey
}

// encryptedConn encrypts a stream as a series of length-prefixed records. Each side first sends a random salt. A
// record's label contains both salts, its direction and its position, so records can't be replayed or reordered.
//
// The handshake runs on first use, after memberlist has set a deadline. The type is not safe for concurrent use.
type encryptedConn struct {
	net.Conn
	keys    keyring
	dialed  bool
	servers func() []string // answers discovery requests

	salts          []byte // nil before the handshake
	err            error  // why the handshake failed
	sent, received int    // number of records
	unread         []byte
}

func (c *encryptedConn) handshake() error {
	if c.salts == nil {
		c.salts = make([]byte, 2*saltSize)
		rand.Read(c.salts) // never fails
		if c.dialed {
			c.err = c.dialHandshake()
		} else {
			c.err = c.acceptHandshake()
		}
	}
	return c.err
}

func (c *encryptedConn) dialHandshake() error {
	if _, err := c.Conn.Write(append([]byte{streamEncrypted}, c.salts[:saltSize]...)); err != nil {
		return err
	}
	if _, err := io.ReadFull(c.Conn, c.salts[saltSize:]); err != nil {
		return err
	}
	return c.readRecord()
}

func (c *encryptedConn) acceptHandshake() error {
	var kind [1]byte
	if _, err := io.ReadFull(c.Conn, kind[:]); err != nil {
		return err
	}
	if kind[0] == streamDiscovery {
		answerDiscovery(c.Conn, c.servers())
	}
	if kind[0] != streamEncrypted {
		c.Close()
		return io.EOF
	}
	if _, err := io.ReadFull(c.Conn, c.salts[:saltSize]); err != nil {
		return err
	}
	if _, err := c.Conn.Write(c.salts[saltSize:]); err != nil {
		return err
	}
	// An empty record lets the peer distinguish a wrong key from a broken connection.
	return c.writeRecord(nil)
}

func (c *encryptedConn) label(fromDialer bool, position int) string {
	return fmt.Sprintf("gossip stream %x %t %d", c.salts, fromDialer, position)
}

func (c *encryptedConn) writeRecord(plaintext []byte) error {
	sealed, err := c.keys.seal(c.label(c.dialed, c.sent), plaintext)
	if err != nil {
		return err
	}
	c.sent++
	size := binary.BigEndian.AppendUint16(nil, uint16(len(sealed)))
	_, err = c.Conn.Write(append(size, sealed...))
	return err
}

func (c *encryptedConn) readRecord() (err error) {
	var size [2]byte
	if _, err := io.ReadFull(c.Conn, size[:]); err != nil {
		return err
	}
	// Let the buffer grow as data arrives, because the size hasn't been authenticated.
	length := int64(binary.BigEndian.Uint16(size[:]))
	sealed, err := io.ReadAll(io.LimitReader(c.Conn, length))
	if err != nil {
		return err
	}
	c.unread, err = c.keys.open(c.label(!c.dialed, c.received), sealed)
	c.received++
	if err == nil {
		budget.Of(c.Conn).Exempt()
	}
	return err
}

func (c *encryptedConn) Write(p []byte) (n int, err error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}
	for record := range slices.Chunk(p, maxRecord) {
		if err := c.writeRecord(record); err != nil {
			return n, err
		}
		n += len(record)
	}
	return n, nil
}

func (c *encryptedConn) Read(p []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}
	for len(c.unread) == 0 {
		if err := c.readRecord(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
