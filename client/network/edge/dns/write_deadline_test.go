package dns

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
)

func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		deadlineConn{server}.Write([]byte("answer"))
		if _, err := client.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("got %v, want EOF", err)
		}
	})
}
