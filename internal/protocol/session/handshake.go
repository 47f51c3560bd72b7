package session

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"cube/api"
)

// The handshake consists of a hello and a response. The layout of the first 8 bytes must never change, so that
// incompatible versions can still reject each other with an error message:
//
//	magic "CUBE" | version, 1 byte | protocol or verdict, 1 byte | length of the body, 2 bytes big-endian | body
//
// A hello body contains the incarnation (8 bytes, big-endian), the string fields of Hello (each with a 1-byte length
// prefix) and the FSM version (2 bytes). The fields after Target are optional. If the connection is rejected, the
// response body contains the error code and message, separated by a newline. Otherwise, it is empty.
const (
	magic      = "CUBE"
	version    = 1
	headerSize = len(magic) + 4
	maxBody    = 2048 // Any valid hello fits within this limit.

	requiredStrings = 4

	statusAccepted = 1
	statusRejected = 2
)

// handshakeTimeout is long enough for an overloaded machine. The peer has shown its certificate by now.
const handshakeTimeout = 30 * time.Second

// errProtocol means that the peer sent invalid data.
var errProtocol = errors.New("the peer is not using the Cube protocol")

// handshake runs f and interrupts its I/O after handshakeTimeout or when ctx is canceled. It closes the connection on
// error.
func handshake(ctx context.Context, conn net.Conn, f func() error) error {
	deadline := time.Now().Add(handshakeTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := conn.SetDeadline(deadline); err != nil {
		conn.Close()
		return err
	}
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	err := f()
	if !stop() && err == nil {
		// The context was canceled just as the handshake finished. The AfterFunc callback could still set a deadline
		// after we clear ours, so the connection is not safe to use.
		err = context.Cause(ctx)
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		conn.Close()
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}
	return err
}

func writeFrame(w io.Writer, kind byte, body []byte) error {
	frame := make([]byte, 0, headerSize+len(body))
	frame = append(frame, magic...)
	frame = append(frame, version, kind)
	frame = binary.BigEndian.AppendUint16(frame, uint16(len(body)))
	_, err := w.Write(append(frame, body...))
	return err
}

// readFrame reads exactly one frame. It fails as soon as a byte does not match the magic string, so that clients
// speaking another protocol do not have to wait for a timeout.
func readFrame(r io.Reader) (ver, kind byte, body []byte, err error) {
	var h [headerSize]byte
	for n := 0; n < len(magic); {
		m, err := r.Read(h[n:len(magic)])
		n += m
		if !strings.HasPrefix(magic, string(h[:n])) {
			return 0, 0, nil, fmt.Errorf("%w: received %q", errProtocol, h[:n])
		}
		if err != nil && n < len(magic) {
			return 0, 0, nil, err
		}
	}
	if _, err := io.ReadFull(r, h[len(magic):]); err != nil {
		return 0, 0, nil, err
	}
	ver, kind = h[len(magic)], h[len(magic)+1]
	size := int(binary.BigEndian.Uint16(h[len(magic)+2:]))
	if size > maxBody {
		return ver, kind, nil, fmt.Errorf("%w: invalid handshake length of %d bytes", errProtocol, size)
	}
	body = make([]byte, size)
	_, err = io.ReadFull(r, body)
	return ver, kind, body, err
}

func (h Hello) encode() ([]byte, error) {
	body := binary.BigEndian.AppendUint64(nil, h.Incarnation)
	for _, s := range []string{h.ClusterID, string(h.Role), h.Sender, h.Target, h.Name, h.StateVersions,
		h.TargetAddress} {
		if len(s) > 255 {
			return nil, api.Errorf(api.CodeTooLarge, "handshake field %.20q... exceeds 255 bytes", s)
		}
		body = append(body, byte(len(s)))
		body = append(body, s...)
	}
	return binary.BigEndian.AppendUint16(body, h.FSMVersion), nil
}

func decodeHello(kind byte, body []byte) (Hello, error) {
	h := Hello{Protocol: Protocol(kind)}
	if h.Protocol != Raft && h.Protocol != RPC {
		return h, api.Errorf(api.CodeIncompatible, "unknown protocol %d", kind)
	}
	if len(body) < 8 {
		return h, api.Errorf(api.CodeInvalid, "incomplete handshake")
	}
	h.Incarnation = binary.BigEndian.Uint64(body)
	body = body[8:]
	var role string
	for i, s := range []*string{&h.ClusterID, &role, &h.Sender, &h.Target, &h.Name, &h.StateVersions,
		&h.TargetAddress} {
		if len(body) == 0 && i >= requiredStrings {
			break
		}
		if len(body) == 0 || len(body) < 1+int(body[0]) {
			return h, api.Errorf(api.CodeInvalid, "incomplete handshake")
		}
		end := 1 + int(body[0]) // The first byte is the length.
		*s = string(body[1:end])
		body = body[end:]
	}
	if len(body) >= 2 {
		h.FSMVersion = binary.BigEndian.Uint16(body)
	}
	h.Role = api.Role(role)
	if h.Role != api.RoleServer && h.Role != api.RoleClient {
		return h, api.Errorf(api.CodeInvalid, "unknown role %q", role)
	}
	return h, nil // ignore trailing data, which newer versions may add
}

// clientHandshake sends the hello and waits for the response.
func clientHandshake(ctx context.Context, conn net.Conn, h Hello) error {
	return handshake(ctx, conn, func() error {
		body, err := h.encode()
		if err != nil {
			return err
		}
		if err := writeFrame(conn, byte(h.Protocol), body); err != nil {
			return api.Errorf(api.CodeUnavailable, "failed to connect to %s: %w", conn.RemoteAddr(), err)
		}
		ver, status, body, err := readFrame(conn)
		switch {
		case errors.Is(err, errProtocol):
			return api.Errorf(api.CodeIncompatible, "failed to connect to %s: %w", conn.RemoteAddr(), err)
		case err != nil:
			return api.Errorf(api.CodeUnavailable, "failed to connect to %s: %w", conn.RemoteAddr(), err)
		case status == statusAccepted && ver == version:
			return nil
		case status != statusRejected:
			return api.Errorf(api.CodeIncompatible,
				"failed to connect to %s: the peer uses protocol version %d, but this agent uses version %d",
				conn.RemoteAddr(), ver, version)
		}
		code, message, ok := strings.Cut(string(body), "\n")
		if !ok {
			code, message = string(api.CodeInternal), string(body)
		}
		return api.Errorf(api.Code(code), "%s refused the connection: %s", conn.RemoteAddr(), oneLine(message))
	})
}

// serverHandshake reads a hello, checks it and responds.
func serverHandshake(ctx context.Context, conn net.Conn, check func(Hello) error) (h Hello, err error) {
	err = handshake(ctx, conn, func() error {
		ver, kind, body, err := readFrame(conn)
		if err != nil {
			return err
		}
		if ver != version {
			return reject(conn, api.Errorf(api.CodeIncompatible,
				"this agent requires protocol version %d, got %d: upgrade the servers before the clients",
				version, ver))
		}
		h, err = decodeHello(kind, body)
		if err != nil {
			return reject(conn, err)
		}
		if check != nil {
			if err := check(h); err != nil {
				return reject(conn, err)
			}
		}
		return writeFrame(conn, statusAccepted, nil)
	})
	if err != nil {
		return h, fmt.Errorf("connection from %s: %w", conn.RemoteAddr(), err)
	}
	return h, nil
}

// reject sends a rejection to the peer and returns the reason as an error.
func reject(conn net.Conn, reason error) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s\n%s", api.CodeOf(reason), oneLine(reason.Error()))
	b.Truncate(min(b.Len(), maxBody))
	if err := writeFrame(conn, statusRejected, b.Bytes()); err != nil {
		return errors.Join(reason, err)
	}
	return fmt.Errorf("connection refused: %w", reason)
}

// oneLine strips control characters from s so that it is safe to log or print.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, s)
}
