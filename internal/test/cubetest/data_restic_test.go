package cubetest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing/fstest"
	"time"

	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
)

// resticTwin stands in for restic. It keeps the files in the snapshot itself.
type resticTwin struct {
	awayStore *atomic.Pointer[string] // if it holds a store's directory, that is away during the next restore
}

// hideStore makes the store of awayStore disappear until restore is called.
func (r resticTwin) hideStore() (restore func()) {
	if r.awayStore == nil || r.awayStore.Load() == nil {
		return func() {}
	}
	dir := *r.awayStore.Swap(nil)
	_ = os.Rename(dir, dir+".away") // If either fails, the test doesn't see what it waits for.
	return func() { _ = os.Rename(dir+".away", dir) }
}

type twinSnapshot struct {
	Salt  string
	Files fstest.MapFS
	Zeros map[string]int // how many are left out at the end of each file, so that a log segment fits
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (resticTwin) Transport(h http.Handler) http.RoundTripper {
	return roundTripper(func(r *http.Request) (_ *http.Response, err error) {
		defer func() { // As for a real server, this panic only breaks the connection.
			if p := recover(); p == http.ErrAbortHandler {
				err = io.ErrUnexpectedEOF
			} else if p != nil {
				panic(p)
			}
		}()
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Result(), r.Context().Err()
	})
}

func (r resticTwin) Run(ctx context.Context, send restic.Request, dir string, args []string, out io.Writer) error {
	if !signal.Pause(ctx, 500*time.Millisecond) { // restic derives its key, which gives faults a chance to strike
		return ctx.Err()
	}
	last := len(args) - 1
	switch {
	case args[0] == "check", args[0] == "prune", args[last] == "--help":
		return nil
	case args[last] == "masterkey": // Nothing is encrypted.
		_, err := io.WriteString(out, "{}")
		return err
	case args[0] == "init":
		_, err := send(ctx, http.MethodPost, "config", []byte("twin"))
		return err
	case args[0] == "backup":
		return r.backUp(ctx, send, dir, args, out)
	case args[0] == "dump":
		files, err := r.read(ctx, send, args[last-1])
		if err != nil {
			return err
		}
		if args[last] == "/" {
			archive := tar.NewWriter(out)
			return cmp.Or(archive.AddFS(files), archive.Close())
		}
		content, err := files.ReadFile(strings.TrimPrefix(args[last], "/"))
		if err != nil {
			return err
		}
		_, err = out.Write(content)
		return err
	case args[0] == "restore":
		defer r.hideStore()()
		files, err := r.read(ctx, send, args[last])
		if err != nil {
			return err
		}
		return os.CopyFS(dir, files)
	}
	return fmt.Errorf("the twin of restic doesn't know %q", args)
}

func (resticTwin) backUp(ctx context.Context, send restic.Request, dir string, args []string, out io.Writer) error {
	if _, err := send(ctx, http.MethodGet, "index/", nil); err != nil {
		return err
	}
	files, zeros, size := fstest.MapFS{}, map[string]int{}, 0
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		for _, arg := range args {
			if excluded, _ := filepath.Match(arg, "--exclude="+filepath.Join(dir, name)); excluded && !entry.IsDir() {
				return nil
			}
		}
		files[name] = &fstest.MapFile{Mode: entry.Type()}
		if entry.IsDir() {
			return nil
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		files[name].Data = bytes.TrimRight(data, "\x00")
		zeros[name] = len(data) - len(files[name].Data)
		size += len(data)
		return err
	})
	if err != nil {
		return err
	}
	snapshot, _ := json.Marshal(twinSnapshot{rand.Text(), files, zeros}) // Files always encode.
	id := fmt.Sprintf("%x", sha256.Sum256(snapshot))
	if _, err := send(ctx, http.MethodPost, "snapshots/"+id, snapshot); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(map[string]any{"message_type": "summary", "snapshot_id": id,
		"total_files_processed": len(zeros), "total_bytes_processed": size})
}

func (resticTwin) read(ctx context.Context, send restic.Request, id string) (fstest.MapFS, error) {
	var s twinSnapshot
	text, err := send(ctx, http.MethodGet, "snapshots/"+id, nil)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &s)
	for name, n := range s.Zeros {
		s.Files[name].Data = append(s.Files[name].Data, make([]byte, n)...)
	}
	return s.Files, err
}
