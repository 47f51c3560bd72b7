//go:build !linux

package session

import (
	"net"
	"time"
)

// Agents only run on Linux.
func tcpAcknowledged(*net.TCPConn, time.Duration) bool { return false }
