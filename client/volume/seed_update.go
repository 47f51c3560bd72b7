package volume

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/seed"
)

// seedUpdate is a three-way merge of the seed that a volume has got, the volume's files, and the next seed. Tasks may
// change the volume meanwhile, so it only works through an os.Root.
type seedUpdate struct {
	root  *os.Root
	bases []seed.Listing // the last seed, and those that were applied in part
	next  seed.Listing

	found     map[string]seed.Entry // what the volume has, without checksums
	remove    map[string]bool
	create    map[string]seed.Entry
	adjust    map[string]seed.Entry // entries that only get an owner and a mode
	conflicts []string
	staged    map[string]string // where the files and links of create wait
}

// planSeedUpdate decides what to do, and changes nothing. The caller must close the result.
func planSeedUpdate(ctx context.Context, dir string, bases []seed.Listing, next seed.Listing) (*seedUpdate, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	u := &seedUpdate{root: root, bases: bases, next: next, found: map[string]seed.Entry{}, remove: map[string]bool{},
		create: map[string]seed.Entry{}, adjust: map[string]seed.Entry{}, staged: map[string]string{}}
	names := next.Names()
	for _, base := range bases {
		names = append(names, base.Names()...)
	}
	slices.Sort(names)
	needed := map[string]bool{} // the directories that get new entries
	for _, name := range slices.Backward(slices.Compact(names)) {
		err := ctx.Err()
		if err == nil {
			err = u.planEntry(name, needed[name])
		}
		if err != nil {
			root.Close()
			return nil, err
		}
		if u.create[name].Kind != "" {
			needed[path.Dir(name)] = true
		}
	}
	slices.Sort(u.conflicts)
	return u, nil
}

func (u *seedUpdate) close() {
	_ = u.root.RemoveAll(seed.StagingDir) // The next update reports the error.
	u.root.Close()
}

// planEntry is called for a directory after everything in it.
func (u *seedUpdate) planEntry(name string, needed bool) error {
	want := u.next.Entries[name]
	var olds []seed.Entry
	changed, edited := false, false
	for _, base := range u.bases {
		old := base.Entries[name]
		olds = append(olds, old)
		changed = changed || !old.Same(want)
		edited = edited || !old.SameContent(want)
	}
	if want.Absent || (!changed && !needed) {
		return nil
	}
	has, err := u.look(name)
	if err != nil {
		return err
	}
	want = u.withProgramsPermissions(name, want, has)
	if edited || needed {
		if done, err := u.holds(name, want); err != nil {
			return err
		} else if !done {
			return u.planReplacement(name, want, olds)
		}
	}
	if changed && has.Kind == want.Kind && has.Kind != "" {
		u.adjust[name] = want
	}
	return nil
}

func (u *seedUpdate) planReplacement(name string, want seed.Entry, olds []seed.Entry) error {
	untouched, err := u.holds(name, olds...)
	has := u.found[name]
	// An interrupted update may have removed an entry to make room for one of another kind.
	untouched = untouched || (has.Kind == "" && (want.Kind == seed.Dir || len(u.bases) > 1))
	if untouched && has.Kind == seed.Dir {
		entries, err := fs.ReadDir(u.root.FS(), name)
		stays := func(e fs.DirEntry) bool { return !u.remove[path.Join(name, e.Name())] }
		if untouched = !slices.ContainsFunc(entries, stays); err != nil || (!untouched && want.Kind == "") {
			return err // The directory stays for the program's files.
		}
	}
	if !untouched {
		u.conflicts = append(u.conflicts, name)
	} else if has.Kind != "" && has.Kind != want.Kind {
		u.remove[name] = true
	}
	if want.Kind != "" {
		u.create[name] = want
	}
	return err
}

// withProgramsPermissions keeps the owner and the mode that the program has given an entry, as an editor would.
func (u *seedUpdate) withProgramsPermissions(name string, want, has seed.Entry) seed.Entry {
	old := u.bases[0].Entries[name]
	if has.Kind != want.Kind || u.bases[0].Entries == nil || (old.Kind != want.Kind && len(u.bases) > 1) {
		return want
	}
	if old.Kind == "" || has.UID != old.UID || has.GID != old.GID {
		want.UID, want.GID = has.UID, has.GID
	}
	if has.Mode != old.Mode {
		want.Mode = has.Mode
	}
	return want
}

// look returns what the volume has at a path. It follows no links, so there is nothing below one.
func (u *seedUpdate) look(name string) (e seed.Entry, err error) {
	if e, known := u.found[name]; known {
		return e, nil
	}
	if name != "." {
		if parent, err := u.look(path.Dir(name)); parent.Kind != seed.Dir {
			return e, err
		}
	}
	info, err := u.root.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return e, nil
	case err != nil:
		return e, err
	case info.IsDir():
		e.Kind = seed.Dir
	case info.Mode().IsRegular():
		e.Kind = seed.File
	case info.Mode()&fs.ModeSymlink != 0:
		e.Kind = seed.Link
		e.Content, err = u.root.Readlink(name)
	default:
		e.Kind = "special"
	}
	stat := info.Sys().(*syscall.Stat_t)
	e.Size = info.Size()
	e.Mode = seed.KeptMode(e.Kind, info.Mode())
	e.UID, e.GID = int(stat.Uid), int(stat.Gid)
	u.found[name] = e
	return e, err
}

// holds reports whether a path that has been looked at has the content of one of the entries.
func (u *seedUpdate) holds(name string, entries ...seed.Entry) (bool, error) {
	for _, e := range entries {
		has := u.found[name]
		if has.Kind == seed.File && e.Kind == seed.File && has.Size == e.Size {
			f, err := u.root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0) // It may have become a pipe.
			if err != nil {
				return false, err
			}
			has.Content, err = seed.Sum(io.NewSectionReader(f, 0, e.Size+1), e.Salt)
			closeErr := f.Close()
			if err = cmp.Or(err, closeErr); err != nil {
				return false, err
			}
		}
		if has.SameContent(e) {
			return true, nil
		}
	}
	return false, nil
}

// holdsOnly reports whether everything in dir is known to be as the listing says.
func holdsOnly(ctx context.Context, dir string, l seed.Listing) bool {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	u := &seedUpdate{root: root, found: map[string]seed.Entry{}}
	err = fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, walkErr error) error {
		if walkErr != nil {
			return walkErr
		}
		if _, err := u.look(name); err != nil {
			return err
		}
		same, err := u.holds(name, l.Entries[name])
		if err != nil {
			return err
		}
		if !same {
			return errors.New("the entry differs")
		}
		return ctx.Err()
	})
	return err == nil && len(u.found) == len(l.Entries)
}

// stage writes the new files and links to the staging directory. Whatever is likely to fail, fails here.
func (u *seedUpdate) stage(ctx context.Context, digest string, source SeedSource) error {
	if len(u.create) == 0 {
		return nil
	}
	if err := u.root.RemoveAll(seed.StagingDir); err != nil {
		return err
	}
	if err := u.root.Mkdir(seed.StagingDir, 0o700); err != nil {
		return err
	}
	missing := map[string]bool{}
	for name, e := range u.create {
		var err error
		u.staged[name] = path.Join(seed.StagingDir, strconv.Itoa(len(u.staged)))
		switch {
		case e.Kind == seed.Link:
			if err := u.root.Symlink(e.Content, u.staged[name]); err != nil {
				return err
			}
			err = u.setMetadata(u.staged[name], e, true)
		case e.Kind == seed.File && e.Salt != "":
			var content []byte
			if content, err = source.Secret(ctx, name); err == nil {
				err = u.stageFile(name, bytes.NewReader(content))
			}
		case e.Kind == seed.File:
			missing[name] = true
		}
		if err != nil {
			return err
		}
	}
	if len(missing) > 0 {
		if err := u.download(ctx, digest, source, missing); err != nil {
			return err
		}
	}
	return flush(u.root.Name())
}

func (u *seedUpdate) download(ctx context.Context, digest string, source SeedSource, missing map[string]bool) error {
	content, err := source.Content(ctx, digest)
	if err != nil {
		return err
	}
	defer content.Close()
	for archive := tar.NewReader(content); len(missing) > 0; {
		h, err := archive.Next()
		if err == nil && missing[h.Name] {
			delete(missing, h.Name)
			err = u.stageFile(h.Name, archive)
		}
		if err != nil {
			return fmt.Errorf("failed to copy the files: %w", err)
		}
	}
	return nil
}

func (u *seedUpdate) stageFile(name string, content io.Reader) error {
	e := u.create[name]
	f, err := u.root.OpenFile(u.staged[name], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	sum, err := seed.Sum(io.TeeReader(io.LimitReader(content, e.Size), f), e.Salt)
	closeErr := f.Close()
	if err := cmp.Or(err, closeErr); err != nil {
		return err
	}
	if sum != e.Content {
		return fmt.Errorf("%.80q has the wrong checksum", name)
	}
	return u.setMetadata(u.staged[name], e, true)
}

// setMetadata only sets the owner if the agent is root, like a restore.
func (u *seedUpdate) setMetadata(name string, e seed.Entry, withTime bool) error {
	if os.Geteuid() == 0 {
		if err := u.root.Lchown(name, e.UID, e.GID); err != nil {
			return err
		}
	}
	if e.Kind == seed.Link {
		return nil
	}
	if withTime && e.Modified != 0 {
		if err := u.root.Chtimes(name, time.Time{}, time.Unix(0, e.Modified)); err != nil {
			return err
		}
	}
	return u.root.Chmod(name, e.Mode)
}

// commit changes the volume. After each step, every entry is as in one of the seeds, so a new plan can go on.
func (u *seedUpdate) commit() (err error) {
	each := func(names []string, step func(name string) error) {
		for i := 0; i < len(names) && err == nil; i++ {
			err = step(names[i])
		}
	}
	deepestFirst := func(a, b string) int { return cmp.Compare(b, a) }
	each(slices.SortedFunc(maps.Keys(u.remove), deepestFirst), u.root.Remove)
	each(slices.SortedFunc(slices.Values(u.conflicts), deepestFirst), u.setAside)
	each(slices.Sorted(maps.Keys(u.create)), func(name string) error {
		if e := u.create[name]; e.Kind == seed.Dir {
			u.adjust[name] = e
			return u.root.Mkdir(name, 0o700)
		}
		return u.root.Rename(u.staged[name], name)
	})
	each([]string{seed.StagingDir}, u.root.RemoveAll)
	each(slices.SortedFunc(maps.Keys(u.adjust), deepestFirst), func(name string) error {
		return u.setMetadata(name, u.adjust[name], u.bases[0].Entries[name].Kind == "")
	})
	if err != nil || len(u.remove)+len(u.conflicts)+len(u.create) == 0 {
		return err
	}
	return flush(u.root.Name())
}

// setAside keeps the program's side of a conflict under a name that is free.
func (u *seedUpdate) setAside(name string) error {
	if u.found[name].Kind == "" {
		return nil
	}
	for n, to := 2, name+api.ReplacedSuffix; ; n++ {
		if _, err := u.root.Lstat(to); err != nil {
			return u.root.Rename(name, to)
		}
		to = fmt.Sprintf("%s%s-%d", name, api.ReplacedSuffix, n)
	}
}
