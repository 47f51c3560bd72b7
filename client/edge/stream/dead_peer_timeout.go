package stream

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// deadPeerTimeout is how long a connection stays open after one side appears to be dead.
const deadPeerTimeout = 10 * time.Second

// probeInstance enables TCP keep-alives so that the connection is closed if the instance's host is down. Without them,
// the client would wait up to 15 minutes for a TCP timeout. Keep-alives don't interrupt an instance that is shutting
// down gracefully.
func (c *connection) probeInstance() {
	_ = c.instance.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second})
	setOption(c.instance, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadPeerTimeout.Milliseconds()))
}
