package gossip

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

const (
	maxStates     = 100_000  // maximum number of members in a state exchange
	maxStateBytes = 64 << 20 // maximum size of a state exchange, enough for 100,000 members with full metadata
	versionFields = 6        // length of a member's version list
)

// checkedConn wraps a stream and validates the first message before returning any data.
type checkedConn struct {
	net.Conn
	once sync.Once
	r    io.Reader
	err  error
}

func (v *checkedConn) Read(b []byte) (int, error) {
	v.once.Do(func() { v.r, v.err = checkStream(v.Conn) })
	if v.err != nil {
		return 0, v.err
	}
	return v.r.Read(b)
}

// checkStream validates the first message read from conn and returns a reader for the entire stream, including that
// message.
func checkStream(conn io.Reader) (io.Reader, error) {
	r := bufio.NewReader(conn)
	kind, err := r.Peek(1)
	if err != nil {
		return nil, err
	}
	switch kind[0] {
	case msgPing, msgAck, msgError:
		return r, nil
	case msgPushPull:
		var seen bytes.Buffer
		exchange := io.TeeReader(io.LimitReader(r, maxStateBytes), &seen)
		if err := checkExchange(exchange); err != nil {
			return nil, fmt.Errorf("invalid gossip state exchange: %w", err)
		}
		return io.MultiReader(&seen, r), nil
	}
	return nil, fmt.Errorf("unexpected message type %d on gossip stream", kind[0])
}

func checkExchange(r io.Reader) (err error) {
	defer func() {
		if x := recover(); x != nil { // the decoder panics on some invalid data
			err = fmt.Errorf("failed to decode: %v", x)
		}
	}()
	var kind [1]byte
	if _, err := io.ReadFull(r, kind[:]); err != nil {
		return err
	}
	// To skip an unknown field, the decoder would allocate as many bytes as the field claims to have.
	handle := &codec.MsgpackHandle{}
	handle.ErrorIfNoField = true
	dec := codec.NewDecoder(r, handle)
	var header struct {
		Nodes        int
		UserStateLen int
		Join         bool
	}
	if err := dec.Decode(&header); err != nil {
		return err
	}
	if header.Nodes < 0 || header.Nodes > maxStates || header.UserStateLen != 0 {
		return fmt.Errorf("invalid header: %d members, %d bytes of user state", header.Nodes, header.UserStateLen)
	}
	for range header.Nodes {
		var state struct {
			Name            string
			Addr, Meta, Vsn []byte
			Port            uint16
			Incarnation     uint32
			State           int
		}
		if err := dec.Decode(&state); err != nil {
			return err
		}
		if len(state.Vsn) < versionFields {
			return errors.New("member is missing its version list")
		}
	}
	return nil
}
