package dns

import (
	"net"
	"time"
)

// deadlineListener disconnects clients that don't read their answers. The DNS library sets no write deadline, so one
// such client would keep the server from ever shutting down.
type deadlineListener struct{ net.Listener }

func (l deadlineListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return deadlineConn{conn}, nil
}

type deadlineConn struct{ net.Conn }

func (c deadlineConn) Write(data []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(queryTimeout))
	n, err := c.Conn.Write(data)
	if err != nil {
		_ = c.Close() // The connection is unusable after a partial write.
	}
	return n, err
}
