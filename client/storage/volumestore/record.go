package volumestore

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/stored"
	"cube/internal/model"
)

const (
	hostPrefix = ".host-"
	// lastWriteTimeout limits the search for a volume's newest file, which holds up the store.
	lastWriteTimeout = 5 * time.Second
)

// record is what the node knows about a volume. The first group of fields is only set for volumes that Cube created.
type record struct {
	ReadOnly   bool              `json:",omitempty"`
	By         string            `json:",omitempty"`
	At         time.Time         `json:",omitzero"`
	Namespaces api.NamespaceList `json:",omitempty"`
	// Request is the ID of the request or move that created the volume. It is used to detect retries.
	Request string `json:",omitempty"`

	api.CopyRecord
	Continued string `json:",omitempty"` // the latest move that has set Replaces
	observed

	unsaved bool // the file is behind, because the disk was full
}

// observed is what only the node knows about a volume's data. See AdmitStart.
type observed struct {
	Directory directoryID `json:",omitzero"`  // where the files were last seen
	Store     directoryID `json:",omitzero"`  // the store's own directory at that time
	BackedUp  bool        `json:",omitempty"` // a job that only borrows the volume doesn't know this
}

func newRecord(c model.VolumeChange) record {
	return record{ReadOnly: c.ReadOnly, By: c.By, At: time.Now().UTC(), Request: c.Request, Namespaces: c.Namespaces,
		CopyRecord: api.CopyRecord{ID: newID(), Label: c.Label, Filled: c.Filled}}
}

func newID() string {
	var id [8]byte
	rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// recordFormat has the changes to the records of volumes, of the trash and of restores. Each has its own number,
// because the volumes may be on a disk that moves to another machine. A volume's number also covers its seedRecord.
var recordFormat stored.Format

func readRecord(file string, v any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	_, err = recordFormat.Unmarshal(text, v)
	return err
}

// writeRecord writes a file atomically: after a crash, it is either complete or as it was.
func writeRecord(file string, v any) error {
	text, err := recordFormat.Marshal(recordFormat.Latest(), v)
	if err != nil {
		return err
	}
	return atomicfile.Write(file, append(text, '\n'))
}

// records returns the map that has the volume's record, and the record's file.
func (s *Store) records(name string) (_ map[string]record, file string) {
	if s.isConfigured(name) {
		return s.hosted, s.path(hostPrefix + name)
	}
	return s.made, s.path(name) + ".json"
}

// record returns the record of a volume. Its ID is empty if there is none.
func (s *Store) record(name string) record {
	all, _ := s.records(name)
	return all[name]
}

// write stores a volume's record. If that fails, nothing has changed.
func (s *Store) write(name string, r record) error {
	all, file := s.records(name)
	r.unsaved = false
	if err := os.MkdirAll(s.dir, 0o711); err != nil {
		return err
	}
	if err := writeRecord(file, r); err != nil {
		return err
	}
	all[name] = r
	return nil
}

// saveObserved stores what the node has observed. If the write fails, for example on a full disk, it keeps the record
// in memory, and Refresh writes it later.
func (s *Store) saveObserved(name string, r record) {
	all, _ := s.records(name)
	if err := s.write(name, r); err != nil {
		r.unsaved = true
		all[name] = r
	}
}

// loadHosted gives each configured volume a record. The record stays if the volume leaves the configuration for a
// while.
func (s *Store) loadHosted() (problems error) {
	for _, v := range s.static {
		if _, ok := s.hosted[v.Name]; ok || v.System {
			continue
		}
		var r record
		err := readRecord(s.path(hostPrefix+v.Name), &r)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			s.saveObserved(v.Name, record{CopyRecord: api.CopyRecord{ID: newID()}})
		case err != nil:
			problems = errors.Join(problems, fmt.Errorf("volume %s: failed to read %s: %w", v.Name,
				s.path(hostPrefix+v.Name), err))
		default:
			s.hosted[v.Name] = r
		}
	}
	return problems
}

// continueHistory records that a move has made the volume the one that its instances use.
func (s *Store) continueHistory(c model.VolumeChange) error {
	r := s.record(c.Name)
	if r.ID == "" || r.Continued == c.Request {
		return nil
	}
	r.Continued, r.Emptied = c.Request, false
	r.Directory = identify(s.volume(c.Name).Path)
	r.Store = identify(s.dir)
	if len(c.Replaces) > 0 || !s.createdBy(c) {
		id, history := r.ID, slices.Concat(c.Replaces, r.Replaces)
		if !s.createdBy(c) { // Other copies may say that they have replaced this one, so it needs a new ID.
			id, history = newID(), slices.Insert(history, 0, r.ID)
		}
		for i := len(history) - 1; i > 0; i-- { // Remove duplicates, because the two histories overlap.
			if slices.Contains(history[:i], history[i]) {
				history = slices.Delete(history, i, i+1)
			}
		}
		r.CopyRecord = api.CopyRecord{ID: id, Replaces: history[:min(len(history), api.MaxReplaces)],
			Chosen: c.Chosen, Filled: r.Filled, Backups: r.Backups}
	}
	r.Label = c.Label
	r.Restore = c.Restore
	return s.write(c.Name, r)
}

// changeRecord performs the steps that leave a volume's files alone.
func (s *Store) changeRecord(c model.VolumeChange) error {
	r := s.record(c.Name)
	switch {
	case c.Step == model.VolumeContinue && s.createdBy(c):
		return s.continueHistory(c)
	case c.Step == model.VolumeContinue, r.ID == "", r.ID != c.Copy:
		return nil // The step is for another copy than the one that the node has now.
	case c.Step == model.VolumeRelabel:
		r.Label = c.Label
		return s.write(c.Name, r)
	case c.Step == model.VolumeMarkReplaced && r.MarkedReplaced:
		return nil
	case c.Step == model.VolumeMarkReplaced:
		r.MarkedReplaced, r.LastWrite = true, lastWrite(s.directory(c.Name))
		return s.write(c.Name, r)
	default: // model.VolumeRenew
		r.CopyRecord = api.CopyRecord{ID: newID(), Label: c.Label}
		r.observed = observed{}
		// Remove the seed record, if any, so that an empty volume gets its seed again.
		_ = unix.Removexattr(s.directory(c.Name), seedAttribute)
		return s.write(c.Name, r)
	}
}

// lastWrite returns when a file in dir last changed, or the zero time if it can't tell.
func lastWrite(dir string) (last time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), lastWriteTimeout)
	defer cancel()
	err := dirtree.Walk(ctx, dir, func(_ int, _ string, stat *unix.Stat_t) error {
		// A task can set any modification time, even one that JSON can't hold. Ignore those after the change time.
		modified := time.Unix(stat.Mtim.Unix()).UTC()
		if modified.After(last) && !modified.After(time.Unix(stat.Ctim.Unix())) {
			last = modified
		}
		return nil
	})
	if err != nil {
		return time.Time{}
	}
	return last
}

// CountBackup raises api.CopyRecord.Backups, and returns it. It only counts what is on disk, or a power cut would look
// like a rollback.
func (s *Store) CountBackup(name string, atLeast uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.record(name)
	r.Backups = max(r.Backups, atLeast) + 1
	_ = s.write(name, r) // A full disk must not stop the backup.
	return s.record(name).Backups
}
