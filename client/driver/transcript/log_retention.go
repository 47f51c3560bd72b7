package transcript

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"cube/api"
	"cube/client/driver"
)

// Limits on how much output is retained for removed instances.
const (
	// KeepBytes is the number of bytes retained per stream. It is enough to hold the stack trace from a crash.
	KeepBytes = 256 << 10
	// keepRuns limits the number of runs retained so that a crash-looping instance can't fill the disk.
	keepRuns = 3
)

// Archive maps allocation IDs to directories, where it saves the tail of each removed instance's output. The mapping is
// stored as one symlink per allocation, so it survives agent restarts. Dangling links are cleaned up lazily. All
// methods are safe for concurrent use.
type Archive struct {
	dir        string
	registered atomic.Uint32 // number of links that Register has created
}

// pruneInterval is the number of allocations to register between sweeps for stale links.
const pruneInterval = 256

// OpenArchive opens the archive in dir, creating the directory if necessary. It also deletes stale links.
func OpenArchive(dir string) (*Archive, error) {
	full, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("failed to resolve directory %s: %w", dir, err)
	}
	if err := os.MkdirAll(full, 0o700); err != nil {
		return nil, fmt.Errorf("failed to create allocations directory: %w", err)
	}
	a := &Archive{dir: full}
	return a, a.prune()
}

// prune deletes links to directories that no longer exist.
func (a *Archive) prune() error {
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return fmt.Errorf("failed to read allocations directory: %w", err)
	}
	for _, e := range entries {
		link := filepath.Join(a.dir, e.Name())
		if _, err := os.Stat(link); !errors.Is(err, fs.ErrNotExist) || e.Type()&fs.ModeSymlink == 0 {
			continue
		}
		if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("failed to delete stale allocation symlink: %w", err)
		}
	}
	return nil
}

func (a *Archive) link(id api.ID) string {
	return filepath.Join(a.dir, strconv.FormatUint(uint64(id), 16))
}

// Register records the path of an allocation's directory.
func (a *Archive) Register(id api.ID, dir string) error {
	if dir == "" {
		return errors.New("the allocation has no directory")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return fmt.Errorf("failed to resolve allocation directory: %w", err)
	}
	link := a.link(id)
	if have, err := os.Readlink(link); err == nil && have == dir {
		return nil
	} else if err == nil {
		if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("failed to replace symlink to allocation directory: %w", err)
		}
	}
	if err := os.Symlink(dir, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("failed to link allocation directory: %w", err)
	}
	if a.registered.Add(1)%pruneInterval == 0 {
		return a.prune()
	}
	return nil
}

// Dir returns the path of an allocation's directory. ok is false if the directory does not exist.
func (a *Archive) Dir(id api.ID) (dir string, ok bool) {
	dir, err := os.Readlink(a.link(id))
	if err != nil {
		return "", false
	}
	if _, err := os.Stat(dir); err != nil {
		return "", false
	}
	return dir, true
}

// Allocations returns the IDs of all allocations that have a directory.
func (a *Archive) Allocations() ([]api.ID, error) {
	entries, err := os.ReadDir(a.dir)
	if err != nil {
		return nil, fmt.Errorf("failed to read allocations directory: %w", err)
	}
	var ids []api.ID
	for _, e := range entries {
		id, err := strconv.ParseUint(e.Name(), 16, 64)
		if err != nil {
			continue // this is not one of the archive's links
		}
		if _, ok := a.Dir(api.ID(id)); ok {
			ids = append(ids, api.ID(id))
		}
	}
	return ids, nil
}

const keptPrefix, keptSuffix = "kept-", ".log"

// prefixOf returns the file name prefix for logs saved from the main task or the named sidecar or hook. Sidecar and
// hook names can't contain dots, so the prefixes are unambiguous.
func prefixOf(part string) string {
	if part == "" {
		return keptPrefix
	}
	return "part." + part + "." + keptPrefix
}

// fileOf returns the file name for a run's saved output. File names sort in chronological order.
func fileOf(k driver.Key) string {
	if k.Part == "" {
		return fmt.Sprintf("%s%010d%s", keptPrefix, k.Restarts, keptSuffix)
	}
	return fmt.Sprintf("%s%010d-%010d%s", prefixOf(k.Part), k.Of, k.Restarts, keptSuffix)
}

// runOf extracts the run number from the path of a saved log file; see driver.Key.Run.
func runOf(path, part string) (run uint64) {
	numbers := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(path), prefixOf(part)), keptSuffix)
	for number := range strings.SplitSeq(numbers, "-") {
		n, _ := strconv.ParseUint(number, 10, 32) // the name comes from fileOf
		run = run<<32 | n
	}
	return run
}

// Keep saves the tail of an instance's output before the instance is removed. It does nothing if the allocation
// directory no longer exists.
func (a *Archive) Keep(k driver.Key, t *Tail) error {
	dir, ok := a.Dir(k.Allocation)
	if !ok {
		return nil
	}
	var text []byte
	var e encoder
	if t.cut {
		text = append(text, gapLine...)
	}
	for _, line := range t.Records() {
		for piece := range slices.Chunk(line.Text, maxText) {
			text = e.append(text, Record{Stream: line.Stream, At: line.At, Text: piece})
		}
	}
	path := filepath.Join(dir, fileOf(k))
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return fmt.Errorf("failed to save instance logs: %w", err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		return fmt.Errorf("failed to save instance logs: %w", err)
	}
	all, err := savedFiles(dir, k.Part)
	if err != nil {
		return err
	}
	for len(all) > keepRuns {
		if err := os.Remove(all[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("failed to delete logs from old run: %w", err)
		}
		all = all[1:]
	}
	return nil
}

// savedFiles returns the saved log files for the main task or the named sidecar or hook, oldest first.
func savedFiles(dir, part string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("failed to find saved output: %w", err)
	}
	var all []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefixOf(part)) && strings.HasSuffix(e.Name(), keptSuffix) {
			all = append(all, filepath.Join(dir, e.Name()))
		}
	}
	slices.Sort(all)
	return all, nil
}

// WriteKept adds the saved output of removed instances to a response, starting with the oldest run. Runs listed in
// existing are skipped because their logs can still be read directly.
func (a *Archive) WriteKept(id api.ID, part string, resp *Response, existing ...driver.Key) error {
	dir, ok := a.Dir(id)
	if !ok {
		return nil
	}
	all, err := savedFiles(dir, part)
	if err != nil {
		return err
	}
	runs := resp.request.Runs
	if runs != nil && len(all) == keepRuns && runOf(all[0], part) > runs.From { // entire runs were deleted
		if err := resp.gap(); err != nil {
			return err
		}
	}
	for _, path := range all {
		run := runOf(path, part)
		if !runs.Contains(run) || slices.ContainsFunc(existing, func(k driver.Key) bool { return k.Run() == run }) {
			continue
		}
		if err := readFile(path, resp.Add); err != nil {
			return err
		}
		if err := resp.EndRun(); err != nil {
			return err
		}
	}
	return nil
}

// ReadRun calls fn for each record in the given run's saved output.
func (a *Archive) ReadRun(k driver.Key, fn func(Record) error) error {
	dir, ok := a.Dir(k.Allocation)
	if !ok {
		return nil
	}
	return readFile(filepath.Join(dir, fileOf(k)), fn)
}

func readFile(path string, fn func(Record) error) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fn(Record{Stream: Gap}) // this old run has since been pruned
	}
	if err != nil {
		return fmt.Errorf("failed to open saved output: %w", err)
	}
	defer f.Close()
	for r := NewReader(f); ; {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := fn(record); err != nil {
			return err
		}
	}
}
