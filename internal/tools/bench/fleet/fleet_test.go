package fleet

import (
	"errors"
	"io"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"cube/api"
	"cube/internal/protocol/rpc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestOpenFiles checks that the limit is raised if possible, and that the error otherwise says what to do.
func TestOpenFiles(t *testing.T) {
	for _, c := range []struct {
		request   string
		soft      uint64
		hard      uint64
		need      int
		root      bool
		wantLimit uint64
		wantErr   string
	}{
		{"enough", 8000, 8000, 5256, false, 8000, ""},
		{"below the hard limit", 1024, 8000, 5256, false, 5256, ""},
		{"above it, as root", 1024, 4096, 5256, true, 5256, ""},
		{"above it", 1024, 4096, 5256, false, 1024,
			"the nodes need 5256 open files, but the limit is 4096. Raise it (ulimit -n 5256) or use fewer -nodes"},
	} {
		limit := syscall.Rlimit{Cur: c.soft, Max: c.hard}
		err := raiseFileLimit(c.need,
			func(_ int, l *syscall.Rlimit) error { *l = limit; return nil },
			func(_ int, l *syscall.Rlimit) error {
				if l.Max > limit.Max && !c.root {
					return syscall.EPERM
				}
				limit = *l
				return nil
			})
		if limit.Cur != c.wantLimit {
			t.Errorf("%s: the limit is %d, want %d", c.request, limit.Cur, c.wantLimit)
		}
		if (c.wantErr == "" && err != nil) || (c.wantErr != "" &&
			(!errors.Is(err, syscall.EPERM) || !strings.HasPrefix(err.Error(), c.wantErr))) {
			t.Errorf("%s: %v, want %q", c.request, err, c.wantErr)
		}
	}
}

// TestServe checks that a fleet process answers requests and exits at the end of its input, even if it cannot reach a
// server.
func TestServe(t *testing.T) {
	in := `{"Servers":["127.0.0.1:1"],"Nodes":3,"Classes":2,"Node":{"CPU":1000}}` + "\nlive\nstats\n"
	var out strings.Builder
	if err := Serve(t.Context(), strings.NewReader(in), &out); err != nil {
		t.Fatal(err)
	}
	live, stats, _ := strings.Cut(out.String(), "\n")
	if n, err := strconv.Atoi(live); err != nil || n < 0 || !strings.HasPrefix(stats, `{"Nodes":3,`) ||
		!strings.Contains(out.String(), `"Instances":0,"Running":0}`) {
		t.Errorf("got %s", out.String())
	}
	for text, want := range map[string]string{
		"":                     "unexpected EOF",
		"{":                    "read the fleet configuration",
		`{"Nodes":1}` + "\nhm": `unknown request "hm"`,
	} {
		if err := Serve(t.Context(), strings.NewReader(text), io.Discard); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestClasses(t *testing.T) {
	if a, b, c := Class(0, 2), Class(3, 2), Class(3, 0); a != "class_0" || b != "class_1" || c != "class_0" {
		t.Error(a, b, c)
	}
}

// TestJobCache checks that nodes share a decoded version, and that it is dropped when no node uses it.
func TestJobCache(t *testing.T) {
	var s jobCache
	body, err := rpc.EncodeJob(&api.Job{Name: "web"})
	if err != nil {
		t.Fatal(err)
	}
	first, err := s.decode(body)
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if second, err := s.decode(body); err != nil || second != first {
		t.Errorf("cached job was decoded again: %v", err)
	}
	runtime.KeepAlive(first)
	kept := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.decoded)
	}
	for n := 0; kept() > 0 && n < 1000; n++ { // cleanups run some time after a garbage collection
		runtime.GC()
		runtime.Gosched()
	}
	if n := kept(); n > 0 {
		t.Errorf("%d versions are still in memory", n)
	}
}
