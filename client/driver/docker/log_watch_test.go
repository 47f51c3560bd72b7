package docker

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"cube/api"
	"cube/client/driver"
)

// logEngine has a container with two log files of 3000 bytes.
type logEngine struct {
	engine
	path, output string
	calls        int
}

func (e *logEngine) ContainerInspect(context.Context, string) (container.InspectResponse, error) {
	e.calls++
	limits := container.LogConfig{Config: (&options{logMaxSize: 3000, logMaxFiles: 2}).logConfig()}
	return container.InspectResponse{ContainerJSONBase: &container.ContainerJSONBase{LogPath: e.path,
		HostConfig: &container.HostConfig{LogConfig: limits}}}, nil
}

func (e *logEngine) ContainerLogs(context.Context, string, container.LogsOptions) (io.ReadCloser, error) {
	e.calls++
	return io.NopCloser(strings.NewReader(e.output)), nil
}

func (e *logEngine) watch(t *testing.T) (expect func(due time.Time)) {
	d, err := newDriver(Config{Owner: driver.Owner{ClusterID: "cluster", NodeID: "node"}, DataDir: t.TempDir()}, e)
	if err != nil {
		t.Fatal(err)
	}
	watch := d.WatchLog(driver.Handle{})
	return func(want time.Time) {
		t.Helper()
		if got, err := watch(t.Context()); err != nil || !got.Equal(want) {
			t.Errorf("got %v and %v, want %v", got, err, want)
		}
	}
}

func TestLogWatchLooksAtFiles(t *testing.T) {
	e := &logEngine{path: filepath.Join(t.TempDir(), "json.log")}
	expect := e.watch(t)
	write := func(suffix string, size int, second int64) time.Time {
		at := time.Unix(second, 0)
		if err := os.WriteFile(e.path+suffix, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(e.path+suffix, at, at); err != nil {
			t.Fatal(err)
		}
		return at
	}
	write("", 100, 1)
	expect(time.Time{})
	early := write("", 1000, 2)
	expect(early)
	write("", 2000, 3)
	expect(early)
	expect(write(".1", 3000, 4))
	if e.calls != 1 {
		t.Errorf("the engine got %d calls, want 1", e.calls)
	}
}

func TestLogWatchCountsWithoutFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &logEngine{path: "/out/of/reach"}
		expect := e.watch(t)
		var due time.Time
		for line := range 4 {
			e.output += api.FormatLogTime(time.Now()) + " " + strings.Repeat("x", 600) + "\n"
			if line%2 == 1 {
				due = time.Now()
			}
			time.Sleep(logCountInterval)
			expect(due)
			expect(due)
		}
		if e.calls != 5 {
			t.Errorf("the engine got %d calls, want 5", e.calls)
		}
	})
}
