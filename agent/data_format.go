package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"cube/agent/config"
	"cube/agent/server/core/raftnode"
	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/dirlock"
	"cube/internal/lib/stored"
)

// migration brings a role's directory from one format to the next. After a crash it runs again, on whatever it has left
// behind. It also runs on a new, empty directory.
type migration func(dir string) error

// migrationsOf lists a role's migrations, of which the first leads from format 1 to format 2. A directory's format
// covers all its files that have no number of their own, and for a client also the labels of its containers.
//
// Commit 21961ab5 doesn't read formatFile. A migration that it can't live with must also raise the format of
// marker.json or state.db.
func migrationsOf(api.Role) []migration { return nil }

// formatFile holds a dirFormat. A directory without it has format 1.
const formatFile = "format.json"

type dirFormat struct {
	Format int
	// Unfinished means that the migration to Format has begun. Older builds already have to stay away.
	Unfinished bool `json:",omitempty"`
}

// roleDir is the server's or the client's part of the data directory.
type roleDir struct {
	role       api.Role
	path       string
	migrations []migration
}

func roleDirs(cfg *config.Config) (dirs []roleDir) {
	enabled := map[api.Role]bool{api.RoleServer: cfg.Server.Enabled, api.RoleClient: cfg.Client.Enabled}
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		if enabled[role] && !cfg.Dev {
			dirs = append(dirs, roleDir{role, filepath.Join(cfg.DataDir, string(role)), migrationsOf(role)})
		}
	}
	return dirs
}

// CheckDataDir returns an error if this build can't use the agent's data. It only reads, so another agent may be using
// the directory.
func CheckDataDir(cfg config.Config) error {
	if cfg.Dev {
		return nil
	}
	if err := cfg.CompleteDataDir(); err != nil {
		return err
	}
	for _, d := range roleDirs(&cfg) {
		if err := d.check(); err != nil {
			return err
		}
	}
	return nil
}

// prepareDataDir brings the agent's data into today's formats. It comes before anything else reads the data, and
// changes nothing if it refuses.
func prepareDataDir(cfg *config.Config) error {
	if err := CheckDataDir(*cfg); err != nil {
		return err
	}
	if err := guardDataDisk(cfg); err != nil {
		return err
	}
	for _, d := range roleDirs(cfg) {
		if err := d.migrate(); err != nil {
			return err
		}
	}
	return nil
}

func (d roleDir) check() error {
	_, err := d.nextMigration()
	if errors.Is(err, fs.ErrPermission) {
		return nil // Any user may check a configuration. An agent that starts fails in migrate.
	}
	if err == nil && d.role == api.RoleServer {
		return raftnode.CheckMarker(d.path)
	}
	return err
}

// nextMigration returns the position of the first migration that hasn't finished.
func (d roleDir) nextMigration() (int, error) {
	file := filepath.Join(d.path, formatFile)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("failed to read the data directory: %w", err)
	}
	var f dirFormat
	if err := json.Unmarshal(text, &f); err != nil || f.Format < 1 {
		return 0, api.Errorf(api.CodeInvalid, "%s is corrupt: copy it from a machine with the same version of Cube", file)
	}
	if latest := len(d.migrations) + 1; f.Format > latest {
		return 0, api.Errorf(api.CodeIncompatible, "%s was %w. Nothing was changed. Install that version again", d.path,
			stored.Newer(f.Format, latest))
	}
	if f.Unfinished {
		return max(f.Format-2, 0), nil
	}
	return f.Format - 1, nil
}

func (d roleDir) migrate() error {
	next, err := d.nextMigration()
	if err != nil || next == len(d.migrations) {
		return err
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return fmt.Errorf("failed to create the data directory: %w", err)
	}
	lock, err := dirlock.Take(d.path, d.role)
	if err != nil {
		return err
	}
	defer lock.Close()
	for {
		// Another agent may have got the lock first.
		next, err := d.nextMigration()
		if err != nil || next == len(d.migrations) {
			return err
		}
		if err := d.run(d.migrations[next], next+2); err != nil {
			return fmt.Errorf("failed to migrate %s to format %d: %w", d.path, next+2, err)
		}
	}
}

func (d roleDir) run(m migration, format int) error {
	if err := d.record(dirFormat{Format: format, Unfinished: true}); err != nil {
		return err
	}
	if err := m(d.path); err != nil {
		return err
	}
	return d.record(dirFormat{Format: format})
}

func (d roleDir) record(f dirFormat) error {
	text, _ := json.Marshal(f) // never fails
	return atomicfile.Write(filepath.Join(d.path, formatFile), append(text, '\n'))
}
