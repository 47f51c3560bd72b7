package cubetest

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/lib/signal"
)

const (
	rowsFile      = "rows"
	writeInterval = 3 * time.Second
	stopTime      = 2 * time.Second
)

// programs gives life to the instances of the fake engines. Each is a database that appends rows to a file in each of
// the directories in $PATHS. It starts over if it finds no file.
type programs struct {
	dataModel *dataModel
	mu        sync.Mutex // guards all, and the files
	all       []*program
}

// program is the part of an instance that writes to one directory.
type program struct {
	dataset datasetKey
	place   place
	dir     *os.Root // follows a rename, as a mount does
	driver  programDriver
	handle  driver.Handle
	id      string // of its instance
	job     string
	paused  bool
}

func (ps *programs) run(ctx context.Context) {
	for signal.Pause(ctx, writeInterval) {
		ps.mu.Lock()
		for _, p := range ps.alive() {
			if !p.paused {
				ps.write(p)
			}
		}
		ps.mu.Unlock()
	}
}

// alive forgets the programs that have exited, and returns the others. The caller must hold mu.
func (ps *programs) alive() []*program {
	ps.all = slices.DeleteFunc(ps.all, func(p *program) bool {
		return !p.driver.Alive(p.handle) && p.dir.Close() == nil
	})
	return ps.all
}

func (ps *programs) find(match func(*program) bool) []*program {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(ps.alive()), func(p *program) bool { return !match(p) })
}

func (ps *programs) write(p *program) {
	text, _ := p.dir.ReadFile(rowsFile) // The model notices what is missing.
	row := ps.dataModel.write(p.dataset, p.place, strings.Fields(string(text)))
	f, err := p.dir.OpenFile(rowsFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		defer f.Close()
		_, err = fmt.Fprintln(f, row)
	}
	if err != nil && p.driver.Alive(p.handle) { // It may have been stopped since the caller looked.
		ps.dataModel.fail("removed while in use: %s: %v", p.place, err)
	}
}

func (ps *programs) start(p *program, dir string) (err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, other := range ps.alive() {
		switch {
		case other.dataset != p.dataset, ps.dataModel.areSeparate(other, p):
		case other.handle == p.handle && other.place == p.place:
			return nil // The agent has repeated its call.
		default:
			ps.dataModel.addWriter(p.dataset, other.place, p.place)
		}
	}
	if p.dir, err = os.OpenRoot(dir); err == nil {
		ps.all = append(ps.all, p)
		ps.write(p)
	}
	return err
}

// rowsBelow returns the rows of each file that programs have written below dir.
func rowsBelow(dir string) (files [][]string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // What can't be read counts as lost.
		if filepath.Base(path) == rowsFile {
			text, _ := os.ReadFile(path)
			files = append(files, strings.Fields(string(text)))
		}
		return nil
	})
	return files
}

// programDriver adds to the fake driver what Docker does with mounts and pauses.
type programDriver struct {
	*fake.Driver
	programs *programs
	machine  string
}

func (d programDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	h, started, err := d.Driver.Start(ctx, c, progress)
	if err == nil && strings.Contains(c.Job, rehearsalInfix) {
		return h, started, d.rehearse(c)
	}
	for path := range strings.FieldsSeq(c.Env["PATHS"]) {
		p := &program{dataset: datasetKey{c.Env["APP"], path, int(c.Slot)}, driver: d, handle: h, id: c.ID,
			job: c.Job}
		var dir string
		if err == nil {
			p.place, dir, err = d.mount(c, path)
		}
		if err == nil {
			err = d.programs.start(p, dir)
		}
	}
	return h, started, err
}

// Stop takes a moment, as it does for a database. A successor that doesn't wait for it is a second writer.
func (d programDriver) Stop(ctx context.Context, h driver.Handle, sig string, timeout time.Duration) (bool, error) {
	signal.Pause(ctx, min(timeout, stopTime))
	return d.Driver.Stop(ctx, h, sig, timeout)
}

func (d programDriver) mount(c *driver.Config, path string) (_ place, dir string, _ error) {
	i := slices.IndexFunc(c.Volumes, func(v driver.Volume) bool { return v.Destination == path })
	if i < 0 {
		return place{}, "", fmt.Errorf("nothing is mounted at %s", path)
	}
	v := c.Volumes[i]
	at := place{name: cmp.Or(v.Source, "scratch space"), machine: d.machine, scratch: v.Scratch,
		shared: filepath.Base(v.Path) == "nfs"}
	return at, v.Path, nil
}

func (d programDriver) Pause(_ context.Context, h driver.Handle) error  { return d.setPaused(h, true) }
func (d programDriver) Resume(_ context.Context, h driver.Handle) error { return d.setPaused(h, false) }

func (d programDriver) setPaused(h driver.Handle, paused bool) error {
	d.programs.mu.Lock()
	defer d.programs.mu.Unlock()
	for _, p := range d.programs.all {
		if p.handle == h && p.place.machine == d.machine {
			p.paused = paused
		}
	}
	return nil
}
