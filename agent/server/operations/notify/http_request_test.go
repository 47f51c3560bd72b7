package notify

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/api"
)

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

func TestErrorsDoNotRevealSecrets(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/hunter2" {
			http.Error(w, r.URL.Path, http.StatusUnauthorized)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	url := server.URL + "/hunter2"
	ca := api.RootCertificates(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))

	good := endpoint{url: url, roots: ca.Pool()}
	if err := good.post(t.Context(), dialTCP, &message{Text: "hello"}); err != nil {
		t.Error(err)
	}
	for want, e := range map[string]endpoint{
		"HTTP 401 Unauthorized": {url: url + "/old", roots: ca.Pool()},
		"could not be verified": {url: url},
		"connection refused":    {url: "http://127.0.0.1:1/hunter2"},
		"lost in a restore":     {},
	} {
		err := e.post(t.Context(), dialTCP, &message{Text: "hello"})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") ||
			strings.Contains(err.Error(), "127.0.0.1") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
