package web

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
)

// smallFrameConn is an HTTP/2 connection on which the instance seems to accept only the smallest frames. http.Transport
// has no setting for that, and keeps a buffer of that size for each upload or gRPC stream: up to 512 KiB.
type smallFrameConn struct {
	net.Conn
	started bool
	unread  []byte // of the first frame, which has the settings
}

func (c *smallFrameConn) Read(p []byte) (n int, err error) {
	if !c.started {
		c.started = true
		c.unread, err = readFirstFrame(c.Conn)
		if err != nil {
			return 0, err
		}
	}
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// readFirstFrame reads the instance's SETTINGS frame, and sets the frame size in it to maxFrameBytes. For any other
// frame, or a malformed one, it only returns the header. The transport then reports the error.
func readFirstFrame(r io.Reader) ([]byte, error) {
	const settingBytes, settingMaxFrameSize = 6, 0x5
	header := make([]byte, frameHeaderBytes)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(header) >> 8
	malformed := length%settingBytes != 0 || length > maxFrameBytes
	if header[3] != frameSettings || malformed {
		return header, nil
	}
	settings := make([]byte, length)
	if _, err := io.ReadFull(r, settings); err != nil {
		return nil, err
	}
	for setting := range slices.Chunk(settings, settingBytes) {
		if binary.BigEndian.Uint16(setting) == settingMaxFrameSize {
			binary.BigEndian.PutUint32(setting[2:], maxFrameBytes)
		}
	}
	return append(header, settings...), nil
}
