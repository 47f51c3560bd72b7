package cubetest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
)

// resticTwin stands in for restic. It only knows the programs' one file, and keeps that in the snapshot itself.
type resticTwin struct{}

type twinSnapshot struct{ Salt, Rows string }

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (resticTwin) Transport(h http.Handler) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Result(), r.Context().Err()
	})
}

func (r resticTwin) Run(ctx context.Context, send restic.Request, dir string, args []string, out io.Writer) error {
	if !signal.Pause(ctx, 500*time.Millisecond) { // restic derives its key, which gives faults a chance to strike
		return ctx.Err()
	}
	switch last := len(args) - 1; {
	case args[0] == "check", args[0] == "prune", args[last] == "--help":
		return nil
	case args[last] == "masterkey": // Nothing is encrypted.
		_, err := io.WriteString(out, "{}")
		return err
	case args[0] == "init":
		_, err := send(ctx, http.MethodPost, "config", []byte("twin"))
		return err
	case args[0] == "backup":
		return r.backUp(ctx, send, dir, out)
	case args[0] == "dump":
		rows, err := r.read(ctx, send, args[last-1])
		if err != nil {
			return err
		}
		_, err = out.Write(rows)
		return err
	case args[0] == "restore":
		rows, err := r.read(ctx, send, args[last])
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, rowsFile), rows, 0o600)
	}
	return fmt.Errorf("the twin of restic doesn't know %q", args)
}

func (resticTwin) backUp(ctx context.Context, send restic.Request, dir string, out io.Writer) error {
	if _, err := send(ctx, http.MethodGet, "index/", nil); err != nil {
		return err
	}
	rows, err := os.ReadFile(filepath.Join(dir, rowsFile))
	if err != nil {
		return err
	}
	snapshot, _ := json.Marshal(twinSnapshot{rand.Text(), string(rows)}) // Strings always encode.
	id := fmt.Sprintf("%x", sha256.Sum256(snapshot))
	if _, err := send(ctx, http.MethodPost, "snapshots/"+id, snapshot); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(map[string]any{"message_type": "summary", "snapshot_id": id,
		"total_files_processed": 1, "total_bytes_processed": len(rows)})
}

func (resticTwin) read(ctx context.Context, send restic.Request, id string) ([]byte, error) {
	var s twinSnapshot
	text, err := send(ctx, http.MethodGet, "snapshots/"+id, nil)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &s)
	return []byte(s.Rows), err
}
