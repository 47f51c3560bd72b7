package cost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// Series holds what a cluster used after each round of the same work. A kind starts with its unit, as in
// "files: server/images".
type Series []Counts

// Level says what it means for a series to level off.
type Level struct {
	// Slack is how much a kind may rise, in addition to a twentieth. Its keys are kinds or units.
	Slack Counts
	// Ceilings has the kinds that Cube lets grow for longer than the test runs, and the most that they may reach.
	Ceilings Counts
}

// Check fails the test for each kind that keeps growing. The first third of the series is for histories and caches to
// fill. In the last third, each kind must come back to its median in the second, so peaks and cycles do no harm.
func (s Series) Check(t *testing.T, title string, level Level) {
	t.Helper()
	if len(s) < 3 {
		t.Fatalf("%s: %d rounds are too few to show a trend", title, len(s))
	}
	table, growing := s.judge(level)
	t.Logf("%s, %d rounds:\n%10s %10s %10s %10s\n%s", title, len(s), "first", "middle", "late low", "peak", table)
	for _, finding := range growing {
		t.Errorf("%s: %s", title, finding)
	}
}

func (s Series) judge(level Level) (table string, growing []string) {
	third := len(s) / 3
	for _, kind := range kinds(s[0], s[len(s)-1]) {
		middle := s[len(s)-2*third : len(s)-third].sorted(kind)[third/2]
		late := s[len(s)-third:].sorted(kind)[0]
		peak := slices.Max(s.sorted(kind))
		table += fmt.Sprintf("%10.0f %10.0f %10.0f %10.0f  %s\n", s[0][kind], middle, late, peak, kind)
		unit, _, _ := strings.Cut(kind, ":")
		ceiling, fills := level.Ceilings[kind]
		switch {
		case fills && peak > ceiling:
			growing = append(growing,
				fmt.Sprintf("%q has reached %.0f, above its ceiling of %.0f", kind, peak, ceiling))
		case !fills && late > 1.05*middle+max(level.Slack[kind], level.Slack[unit]):
			growing = append(growing, fmt.Sprintf("%q keeps growing, from %.0f to %.0f", kind, middle, late))
		}
	}
	return table, growing
}

func (s Series) sorted(kind string) (amounts []float64) {
	for _, c := range s {
		amounts = append(amounts, c[kind])
	}
	slices.Sort(amounts)
	return amounts
}

// AddDisk counts the "files" and the "bytes" in dir, by the first levels of their paths. A directory counts as a file.
func (c Counts) AddDisk(t *testing.T, name, dir string, levels int) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), ".", func(file string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) && file != "." { // Its owner is running.
			return nil
		}
		if err != nil {
			return err
		}
		parts := strings.Split(file, "/")
		group := path.Join(name, path.Join(parts[:min(len(parts), levels)]...))
		c["files: "+group]++
		if info.Mode().IsRegular() {
			c["bytes: "+group] += float64(info.Size())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// AddOpenFiles counts the "open files" of a process.
func (c Counts) AddOpenFiles(t *testing.T, name string, pid int) {
	t.Helper()
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		t.Fatal(err)
	}
	c["open files: "+name] = float64(len(open))
}
