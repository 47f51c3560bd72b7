package migrate

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/lib/model"
)

// node simulates the node that has the data.
type node struct {
	t      *testing.T
	dirs   map[api.ID]string              // data directories, by allocation
	answer func(n int) (io.Reader, error) // if set, returns the stream for the n-th attempt
	asked  int
	taken  []api.ID
}

func (n *node) give(_ context.Context, previous api.ID, taken bool) (io.ReadCloser, error) {
	if taken {
		n.taken = append(n.taken, previous)
		return nil, nil
	}
	n.asked++
	if n.answer != nil {
		in, err := n.answer(n.asked)
		if err != nil {
			return nil, err
		}
		if in != nil {
			return closing(in), nil
		}
	}
	dir, ok := n.dirs[previous]
	if !ok {
		return nil, api.Errorf(api.CodeNotFound, "nothing is there")
	}
	return io.NopCloser(bytes.NewReader(pack(n.t, dir))), nil
}

func closing(in io.Reader) io.ReadCloser {
	if c, ok := in.(io.ReadCloser); ok {
		return c
	}
	return io.NopCloser(in)
}

// taking is a migration that needs data from another node.
type taking struct {
	*Migration
	*node
	said []string
}

func newTaking(t *testing.T) *taking {
	root := t.TempDir()
	write := func(name, what string) string {
		dir := filepath.Join(root, name)
		if err := os.MkdirAll(DataDir(dir), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(DataDir(dir), "said"), []byte(what), 0o600); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	k := &taking{node: &node{t: t, dirs: map[api.ID]string{7: DataDir(write("7", "by the last"))}}}
	heir := filepath.Join(root, "heir")
	if err := os.Mkdir(heir, 0o700); err != nil {
		t.Fatal(err)
	}
	k.Migration = &Migration{
		Dir: heir, Fetch: k.give, Progress: func(r api.Reason) { k.said = append(k.said, wording.Reason(r)) },
		Previous: model.PreviousAllocation{Allocation: 7, Node: "n1", NodeName: "n1"}, Remote: true,
	}
	return k
}

// finds runs the migration and checks the data and the note.
func (k *taking) finds(want, note string) {
	k.t.Helper()
	reason, err := k.Run(k.t.Context())
	said := wording.Reason(reason)
	b, _ := os.ReadFile(filepath.Join(DataDir(k.Dir), "said"))
	if err != nil || string(b) != want || !strings.HasPrefix(said, note) || note == "" && said != "" {
		k.t.Errorf("got data %q, note %q, error %v; want %q, %q", b, said, err, want, note)
	}
	if left, _ := filepath.Glob(filepath.Join(k.Dir, "*.part")); len(left) > 0 {
		k.t.Errorf("partial data was left behind: %v", left)
	}
}

func TestFetch(t *testing.T) {
	k := newTaking(t)
	k.finds("by the last", "data fetched from node n1: 1 KiB in ")
	if len(k.taken) != 1 || k.taken[0] != 7 || len(k.said) == 0 ||
		k.said[0] != "fetching 1 KiB of data from node n1 (100%)" {
		t.Errorf("taken %v; said %q", k.taken, k.said)
	}
	k.dirs = nil
	// The data directory already exists, so nothing is fetched.
	k.finds("by the last", "")
	if k.asked != 1 {
		t.Errorf("unexpected number of fetches: %d", k.asked)
	}
}

func (k *taking) fails(want string) {
	k.t.Helper()
	if note, err := k.Run(k.t.Context()); err == nil || err.Error() != want {
		k.t.Errorf("got %q, %v; want the error %q", note, err, want)
	}
	if _, err := os.Stat(DataDir(k.Dir)); err == nil {
		k.t.Error("a directory was created although the data is missing")
	}
}

func TestMissingDataNeedsConsent(t *testing.T) {
	const empty = "starting with an empty sticky disk, without the data from node n1"
	k := newTaking(t)
	k.dirs = nil
	k.fails("nothing is there")
	k.Remote = false
	k.fails("the sticky disk is no longer there")
	k.Previous.Abandoned = true
	k.finds("", empty)
	k = newTaking(t)
	k.Never = true
	k.finds("", empty)
}

// TestFetchRetries interrupts the stream in several ways.
func TestFetchRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTaking(t)
		whole := pack(t, k.dirs[7])
		silent, _ := io.Pipe()
		k.answer = func(n int) (io.Reader, error) {
			switch n {
			case 1:
				return nil, api.Errorf(api.CodeBusy, "it has not ended")
			case 2:
				return bytes.NewReader(whole[:1536]), nil
			case 3:
				return io.MultiReader(bytes.NewReader(whole[:1000]), failing{}), nil
			case 4:
				return silent, nil
			case 5:
				return nil, api.Errorf(api.CodeUnavailable, "the session ended")
			}
			return nil, nil
		}
		start := time.Now()
		k.finds("by the last", "data fetched from node n1: ")
		if took := time.Since(start); k.asked != 6 || took != idleTimeout+5*retryDelay {
			t.Errorf("%d attempts in %s", k.asked, took)
		}
		if !strings.Contains(strings.Join(k.said, "\n"), "waiting for data on node n1: it has not ended") {
			t.Errorf("it said %q", k.said)
		}
	})
}

func TestSlowFetchMayTakeHours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTaking(t)
		whole := pack(t, k.dirs[7])
		k.answer = func(int) (io.Reader, error) { return trickle{bytes.NewReader(whole)}, nil }
		k.finds("by the last", "data fetched from node n1: ")
	})
}

// trickle delivers a byte every ten seconds.
type trickle struct{ io.Reader }

func (r trickle) Read(p []byte) (int, error) {
	time.Sleep(10 * time.Second)
	return r.Reader.Read(p[:min(1, len(p))])
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errors.New("connection reset") }

// The migration gives up after retryTimeout, or immediately if the allocation has to stop.
func TestFetchGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTaking(t)
		k.answer = func(int) (io.Reader, error) {
			return nil,
				api.Errorf(api.CodeUnavailable, "node n1 is not connected")
		}
		start := time.Now()
		k.fails("node n1 is not connected")
		if took := time.Since(start); took != retryTimeout {
			t.Errorf("it waits %s", took)
		}
		k = newTaking(t)
		k.answer = func(int) (io.Reader, error) {
			return nil,
				api.Errorf(api.CodeUnavailable, "node n1 is not connected")
		}
		ctx, cancel := context.WithTimeoutCause(t.Context(), 3*time.Second, nil)
		defer cancel()
		stop, now := context.WithCancel(ctx)
		time.AfterFunc(time.Second, now)
		if _, err := k.Run(stop); err == nil {
			t.Error("the migration ignored cancellation")
		}
		if _, err := os.Stat(DataDir(k.Dir)); err == nil {
			t.Error("a canceled migration created a directory")
		}
	})
}
