package rest

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
)

func TestDialPassesDeadAndSilentServers(t *testing.T) {
	t.Parallel()
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	stranger := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a stranger has received a request")
	}))
	defer stranger.Close()
	addresses := newNetwork() + "9," + silent.Addr().String() + "," + stranger.URL + ", " + os.Getenv("CUBE_ADDR")
	if _, err := must(Connect(addresses, os.Getenv("CUBE_TOKEN"))).WhoAmI(t.Context()); err != nil {
		t.Error(err)
	}
}
