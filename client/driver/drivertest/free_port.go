package drivertest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// FreePort returns an unused port. It is below both the kernel's ephemeral ports and Cube's dynamic ports, so other
// tests won't be assigned it before the caller uses it.
func FreePort(t testing.TB) int {
	t.Helper()
	for range 100 {
		port := 10000 + rand.N(5000)
		// Don't probe by listening: a concurrent fork could keep the socket open.
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return port
		}
		conn.Close()
	}
	t.Fatal("no free port")
	return 0
}
