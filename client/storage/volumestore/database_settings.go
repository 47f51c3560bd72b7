package volumestore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"cube/api"
	"cube/internal/lib/pgwal"
	"cube/internal/model"
)

const (
	standbySignal = "standby.signal"
	// maxConfiguration limits all of a database's configuration files together, in bytes.
	maxConfiguration = 512 << 10
)

// includes has the line that makes each of PostgreSQL's files read one of Cube's.
var includes = map[string]string{
	"postgresql.conf": "include_if_exists = '" + pgwal.StandbySettings + "' # Cube's standby\n",
	"pg_hba.conf":     "include_if_exists " + pgwal.StandbyRules + " # Cube's standby\n",
}

// database is the data directory of a PostgreSQL. A tenant controls all that is in it.
type database struct {
	*os.Root
	changed bool
}

func openDatabase(volume, directory string) (*database, error) {
	root, err := os.OpenRoot(volume)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if _, err := root.Stat(path.Join(directory, "pg_replslot") + "/"); err != nil {
		return nil, err
	}
	inner, err := root.OpenRoot(directory)
	return &database{Root: inner}, err
}

// header names the copy that a file of settings is meant for.
func header(copyID string) string { return "# Cube has written this for copy " + copyID + ".\n" }

func (d *database) writeSettings(copyID string, o model.StandbyOrder) error {
	// The settings come first, because their header keeps the rest from being taken for leftovers.
	for _, f := range [][2]string{{pgwal.StandbySettings, header(copyID) + o.Settings}, {pgwal.StandbyRules, o.Rules},
		{pgwal.StandbyPasswords, o.Passwords}} {
		if err := d.write(f[0], []byte(f[1])); err != nil {
			return err
		}
	}
	for name, line := range includes {
		text, err := d.read(name)
		if err != nil {
			return err
		}
		if bytes.Contains(text, []byte(line)) {
			continue
		}
		if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
			text = append(text, '\n')
		}
		if err := d.write(name, append(text, line...)); err != nil {
			return err
		}
	}
	return nil
}

// removeSettings leaves the slots to PostgreSQL, which may be running.
func (d *database) removeSettings() error {
	for _, name := range []string{pgwal.StandbyRules, pgwal.StandbyPasswords, pgwal.StandbySettings} {
		err := d.Remove(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		d.changed = d.changed || err == nil
	}
	for name, line := range includes {
		if text, _ := d.read(name); bytes.Contains(text, []byte(line)) { // Cube has changed no file that it can't read.
			if err := d.write(name, bytes.ReplaceAll(text, []byte(line), nil)); err != nil {
				return err
			}
		}
	}
	if !d.changed {
		return nil
	}
	return d.sync("pg_replslot")
}

// ClearForeignSettings undoes what Cube has done to another copy of a volume's database. Its files may have come with a
// move, a restore or a promotion, and would make PostgreSQL wait for a standby, or start as one. The volume must not be
// in use.
func (s *Store) ClearForeignSettings(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.directory(name) == "" {
		return nil
	}
	root, err := os.OpenRoot(s.directory(name))
	if err != nil {
		return nil // An agent that can't look into the volume can't change it either.
	}
	defer root.Close()
	for depth := range pgwal.MaxDepth + 1 {
		found, _ := fs.Glob(root.FS(), strings.Repeat("*/", depth)+"pg_replslot") // The pattern is valid.
		for _, slots := range found {
			d, err := openDatabase(s.directory(name), path.Dir(slots))
			if err != nil {
				continue // It is no database.
			}
			if err := errors.Join(d.clearUnlessFor(s.record(name).ID), d.Close()); err != nil {
				return fmt.Errorf("failed to remove the settings of an earlier standby from volume %s: %w", name, err)
			}
		}
	}
	return nil
}

func (d *database) clearUnlessFor(copyID string) error {
	settings, _ := d.read(pgwal.StandbySettings) // Most databases have none.
	if bytes.HasPrefix(settings, []byte(header(copyID))) {
		return nil
	}
	leftovers, _ := fs.Glob(d.FS(), "pg_replslot/"+pgwal.StandbyPrefix+"*") // The pattern is valid.
	if bytes.Contains(settings, []byte("hot_standby")) {
		leftovers = append(leftovers, standbySignal)
	}
	for _, name := range leftovers {
		if err := d.RemoveAll(name); err != nil {
			return err
		}
	}
	return d.removeSettings()
}

// isConfiguration reports whether a file in the data directory is one that PostgreSQL doesn't replicate, but needs.
func isConfiguration(name string) bool {
	return path.Base(name) == name && slices.Contains([]string{".conf", ".crt", ".key", ".pem"}, path.Ext(name))
}

func (d *database) configuration() (map[string][]byte, error) {
	entries, err := fs.ReadDir(d.FS(), ".")
	if err != nil {
		return nil, err
	}
	files, size := map[string][]byte{}, 0
	for _, e := range entries {
		if !isConfiguration(e.Name()) || !e.Type().IsRegular() {
			continue
		}
		files[e.Name()], err = d.read(e.Name())
		size += len(e.Name()) + len(files[e.Name()])
		if err != nil || size > maxConfiguration {
			return nil, nil // Such a database keeps the configuration of its first copy.
		}
	}
	return files, nil
}

func (d *database) adoptConfiguration(files map[string][]byte) error {
	for name, content := range files {
		if isConfiguration(name) {
			if err := d.write(name, content); err != nil {
				return err
			}
		}
	}
	return nil
}

// read only opens regular files.
func (d *database) read(name string) ([]byte, error) {
	if info, err := d.Lstat(name); err != nil || !info.Mode().IsRegular() || info.Size() > maxConfiguration {
		return nil, errors.Join(err, api.Errorf(api.CodeConflict, "%s is missing, a link, or too large", name))
	}
	f, err := d.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // It may have become a pipe.
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxConfiguration))
}

// write replaces a file unless it has that content. The file belongs to the directory's owner, and survives a crash.
func (d *database) write(name string, content []byte) error {
	if old, err := d.read(name); err == nil && bytes.Equal(old, content) {
		return nil
	}
	info, err := d.Stat(".")
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	const temporary = "pg_replslot/cube_standby.tmp"
	if err := d.RemoveAll(temporary); err != nil {
		return err
	}
	f, err := d.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Chown(int(owner.Uid), int(owner.Gid)), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := d.Rename(temporary, name); err != nil {
		return err
	}
	d.changed = true
	return d.sync(path.Dir(name))
}

func (d *database) sync(directory string) error {
	f, err := d.OpenFile(directory, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// foreignFile returns a file of a volume that a standby wouldn't have, or "". A shell's history doesn't count.
func foreignFile(volume, directory string) (found string) {
	root, err := os.OpenRoot(volume)
	if err != nil {
		return ""
	}
	defer root.Close()
	_ = fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error { // It ignores all errors.
		if err != nil {
			return nil
		}
		isIgnored := name == directory || (name != "." && (strings.HasPrefix(e.Name(), ".") || !isData(name)))
		switch {
		case isIgnored && e.IsDir():
			return fs.SkipDir
		case !isIgnored && e.Type().IsRegular():
			found = name
			return fs.SkipAll
		}
		return nil
	})
	return found
}
