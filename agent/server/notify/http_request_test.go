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
		if r.URL.Path != "/hunter2" {
			http.Error(w, r.URL.Path, http.StatusUnauthorized)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	url := writeFile(t, server.URL+"/hunter2\n")
	ca := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))

	good := endpoint{urlFile: url, caFile: ca}
	if err := good.post(t.Context(), dialTCP, &message{Text: "hello"}); err != nil {
		t.Error(err)
	}
	for want, e := range map[string]endpoint{
		"HTTP 401 Unauthorized":        {urlFile: writeFile(t, server.URL+"/hunter2/old"), caFile: ca},
		"could not be verified":        {urlFile: url},
		"contains no PEM certificates": {urlFile: url, caFile: url},
		"connection refused":           {urlFile: writeFile(t, "http://127.0.0.1:1/hunter2")},
		"must contain one http://":     {urlFile: writeFile(t, "https://a/hunter2\nhttps://b/hunter2")},
		"no such file":                 {urlFile: url + ".missing"},
		"not a regular file":           {urlFile: t.TempDir()},
	} {
		err := e.post(t.Context(), dialTCP, &message{Text: "hello"})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") ||
			strings.Contains(err.Error(), "127.0.0.1") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
