package cubetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	rowsFile      = "rows"
	writeInterval = 3 * time.Second
	stopTime      = 2 * time.Second
)

// programs gives life to the instances of the fake engines. Each is a database that appends rows to a file in each of
// the directories in $PATHS. It starts over if it finds no file.
type programs struct {
	// While these are set, a rehearsal's database refuses connections, or fails to read its tables.
	replaying, badTables atomic.Bool
	noImage              atomic.Bool // a rehearsal's image can't be pulled

	dataModel *dataModel
	mu        sync.Mutex // guards the fields below, and the files
	all       []*program
	pauses    []string // the job of each program that was paused or resumed
}

// program is the part of an instance that writes to one directory.
type program struct {
	dataset  datasetKey
	place    place
	dir      *os.Root // follows a rename, as a mount does
	driver   programDriver
	handle   driver.Handle
	id       string // of its instance
	job      string
	paused   bool
	frozen   bool // by a lease
	asleep   bool // its machine is suspended
	replaced bool // another has started on a copy of its data while it was frozen
	postgres bool
	server   *pgServer // nil unless it replicates
	// left is set if its app has gone on with other data, as when the operator changes the source while the machine is
	// cut off. That step is judged like any other loss.
	left bool
}

func (ps *programs) run(ctx context.Context) {
	for signal.Pause(ctx, writeInterval) {
		ps.mu.Lock()
		for _, p := range ps.alive() {
			if p.runs() && p.server == nil {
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

func (p *program) runs() bool { return !p.paused && !p.frozen && !p.asleep }

func (p *program) rows() []string {
	text, _ := p.dir.ReadFile(rowsFile) // The model notices what is missing.
	return strings.Fields(string(text))
}

func (p *program) add(row string) error {
	f, err := p.dir.OpenFile(rowsFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintln(f, row)
	return err
}

func (ps *programs) write(p *program) {
	if p.replaced {
		ps.dataModel.fail("two copies take writes: %s has run again after it was replaced", p.place)
	}
	row := ps.dataModel.newRow(p.place)
	if !p.left {
		ps.dataModel.serve(p.dataset, p.place, p.rows(), row)
	}
	err := p.add(row)
	if err != nil && p.driver.Alive(p.handle) { // It may have been stopped since the caller looked.
		ps.dataModel.fail("removed while in use: %s: %v", p.place, err)
	}
}

// collides reports whether two programs write to one directory, to one volume, or to copies of the same data.
func (p *program) collides(other *program) bool {
	if p.dir.Name() == other.dir.Name() {
		return !p.place.scratch
	}
	if p.dataset != other.dataset || p.place.scratch {
		return false
	}
	rows := p.rows()
	sameVolume := p.place.name == other.place.name && p.job == other.job && !p.place.isHostPath()
	return sameVolume || (len(rows) > 0 && continues(other.rows(), rows[:1]))
}

func (ps *programs) start(p *program, dir string) (err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p.dir, err = os.OpenRoot(dir)
	if err != nil {
		return err
	}
	for _, other := range ps.alive() {
		switch {
		case other.dataset == p.dataset && other.handle == p.handle && other.place == p.place:
			return p.dir.Close() // The agent has repeated its call.
		case p.collides(other) && (other.frozen || other.asleep):
			other.replaced = true
		case p.collides(other):
			ps.dataModel.checkSecondWriter(p.dataset, other.place, p.place)
			other.left = other.left || (other.dataset == p.dataset && other.place != p.place)
		case other.dataset == p.dataset:
			other.left = true
		}
	}
	ps.all = append(ps.all, p)
	if err := p.replayLog(); err != nil {
		return err
	}
	ps.write(p)
	if p.postgres {
		return p.checkpoint()
	}
	return nil
}

// settle notes that all of an app's programs are meant to run.
func (ps *programs) settle(app string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.alive() {
		if p.left && p.dataset.app == app {
			p.left = false
			ps.write(p)
		}
	}
}

// rowsBelow returns the rows of each file that programs have written below dir.
func rowsBelow(dir string) (files [][]string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // What can't be read counts as lost.
		if filepath.Base(filepath.Dir(path)) == ".trash" {
			if _, err := os.Stat(filepath.Join(path, "copy.json")); err != nil {
				return fs.SkipDir // Nobody can recover it, and its files go later.
			}
		}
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
	root     string // has the host paths
	postgres bool
}

func (d programDriver) Start(ctx context.Context, c *driver.Config,
	progress driver.Progress) (driver.Handle, time.Time, error) {
	if d.programs.noImage.Load() && strings.Contains(c.Job, rehearsalInfix) {
		return driver.Handle{}, time.Time{}, &driver.StartError{Failure: model.FailureImage, Err: errors.New("denied")}
	}
	script := *c
	if c.Image != "" {
		script.Options = nil // They are Docker's.
	}
	if c.Env["STEP"] != "" {
		script.Options = map[string]any{"run_for": "2s"}
	}
	h, started, err := d.Driver.Start(ctx, &script, progress)
	if err == nil && strings.Contains(c.Job, rehearsalInfix) {
		return h, started, d.rehearse(c)
	}
	if err == nil && c.Env[majorVariable] != "" {
		return h, started, d.startReplica(c, h)
	}
	for path := range strings.FieldsSeq(c.Env["PATHS"]) {
		p := &program{dataset: datasetKey{c.Env["APP"], path, int(c.Slot)}, driver: d, handle: h, id: c.ID,
			job: c.Job, postgres: d.postgres}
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

// mount returns what a program sees at a path.
func (d programDriver) mount(c *driver.Config, path string) (_ place, dir string, _ error) {
	entries, _ := api.OptionStrings(c.Options["host_paths"])
	for _, entry := range entries {
		if source, found := strings.CutSuffix(entry, ":"+path); found {
			return place{name: source, machine: d.machine}, d.root + source, os.MkdirAll(d.root+source, 0o700)
		}
	}
	var v driver.Volume
	for _, other := range c.Volumes {
		if api.PathWithin(path, other.Destination) && len(other.Destination) > len(v.Destination) {
			v = other
		}
	}
	if _, err := os.Stat(v.Path); err != nil {
		return place{}, "", fmt.Errorf("nothing is mounted at %s: %w", path, err)
	}
	at := place{name: cmp.Or(v.Source, "scratch space"), machine: d.machine, scratch: v.Scratch,
		shared: filepath.Base(v.Path) == "nfs"}
	dir = v.Path + strings.TrimPrefix(path, v.Destination)
	return at, dir, os.MkdirAll(dir, 0o700)
}

func (d programDriver) Pause(_ context.Context, h driver.Handle) error  { return d.setPaused(h, true) }
func (d programDriver) Resume(_ context.Context, h driver.Handle) error { return d.setPaused(h, false) }

func (d programDriver) setPaused(h driver.Handle, paused bool) error {
	d.programs.mu.Lock()
	defer d.programs.mu.Unlock()
	for _, p := range d.programs.alive() {
		if p.handle == h && p.place.machine == d.machine {
			p.paused = paused
			d.programs.pauses = append(d.programs.pauses, p.job)
		}
	}
	return nil
}

// dockerTwin runs the programs of Compose projects.
type dockerTwin struct{ programDriver }

func (dockerTwin) Name() string { return api.DefaultDriver }

func (d dockerTwin) CheckOptions(options map[string]any) error {
	return api.CheckOptions(d.Name(), options)
}

func (dockerTwin) ResolveTag(ctx context.Context, q model.TagQuery, login bool) (string, error) {
	return imageDriver{}.ResolveTag(ctx, q, login)
}

func (dockerTwin) ImageCopies(context.Context, model.JobImage) ([]model.ImageCopy, error) {
	return nil, nil
}

func (dockerTwin) ReadImage(_ context.Context, c *driver.Config, _ model.ImageOrigin) (*api.ImageFacts, error) {
	return &api.ImageFacts{Volumes: strings.Fields(when(strings.HasPrefix(c.Image, imageWithVolume), innerPath))}, nil
}
