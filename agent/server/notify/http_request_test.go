package notify

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

func TestErrorsDoNotRevealSecrets(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer hunter2" {
			http.Error(w, r.URL.Path, http.StatusUnauthorized)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	url := writeFile(t, server.URL+"/hunter2\n")
	ca := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))

	good := endpoint{urlFile: url, caFile: ca, headersFile: writeFile(t, "A: b\r\n\nAuthorization: Bearer hunter2\n")}
	if err := good.post(t.Context(), dialTCP, "hello"); err != nil {
		t.Error(err)
	}
	for want, e := range map[string]endpoint{
		"HTTP 401 Unauthorized":        {urlFile: url, caFile: ca},
		"could not be verified":        {urlFile: url},
		"contains no PEM certificates": {urlFile: url, caFile: url},
		"connection refused":           {urlFile: writeFile(t, "http://127.0.0.1:1/hunter2")},
		"must contain one http://":     {urlFile: writeFile(t, "https://a/hunter2\nhttps://b/hunter2")},
		"no such file":                 {urlFile: url + ".missing"},
		"not a regular file":           {urlFile: t.TempDir()},
		"must be an HTTP header":       {urlFile: url, headersFile: writeFile(t, "hunter2")},
	} {
		err := e.post(t.Context(), dialTCP, "hello")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") ||
			strings.Contains(err.Error(), "127.0.0.1") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
