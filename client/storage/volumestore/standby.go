package volumestore

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/dirtree"
	"cube/internal/model"
)

// A standby is laid out like an entry of the trash, where most end up:
//
//	.standbys/ID/data/      the files
//	.standbys/ID/copy.json  whose they are; without it, they are incomplete
const standbyDir = ".standbys"

var standbyID = regexp.MustCompile(`^[0-9a-f]{16}$`)

func (s *Store) standbyPath(id string, file ...string) string {
	return filepath.Join(s.dir, standbyDir, id, filepath.Join(file...))
}

// Standbys returns the IDs of the standbys, sorted.
func (s *Store) Standbys() (ids []string) {
	entries, _ := os.ReadDir(s.path(standbyDir)) // missing until the first one
	for _, e := range entries {
		if standbyID.MatchString(e.Name()) {
			ids = append(ids, e.Name())
		}
	}
	return ids
}

// OpenStandby returns the directory that a standby's container mounts. Only the run that copies the files creates it,
// because PostgreSQL would start over in an empty one.
func (s *Store) OpenStandby(run *api.StandbyRun) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := s.standbyPath(run.ID, trashData)
	if !standbyID.MatchString(run.ID) || run.Copies == exists(s.standbyPath(run.ID, trashRecord)) {
		return "", errNoStandby
	}
	if !run.Copies {
		return data, nil
	}
	if err := os.MkdirAll(s.dir, 0o711); err != nil {
		return "", err
	}
	if err := os.MkdirAll(data, 0o700); err != nil {
		return "", err
	}
	return data, os.Chmod(data, 0o777) // Containers can run as any user.
}

var errNoStandby = api.Errorf(api.CodeNotFound, "the standby's files are gone")

// ChangeStandby performs the steps that have a model.StandbyOrder.
func (s *Store) ChangeStandby(c model.VolumeChange) (*model.VolumeDone, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !standbyID.MatchString(c.Copy) && c.Step != model.VolumeLead {
		return nil, errNoStandby
	}
	if c.Step == model.VolumeDismiss {
		return &model.VolumeDone{}, s.dismiss(c.Copy, c.Standby.Keep)
	}
	if err := s.loadFor(c.Name); err != nil {
		return nil, err
	}
	if c.Step == model.VolumePromote {
		return &model.VolumeDone{}, s.promote(c)
	}
	n, last := c.Standby.Number, s.orders[c.Name]
	if cmp.Or(cmp.Compare(n.Epoch, last.Epoch), cmp.Compare(n.Index, last.Index)) < 0 {
		return nil, api.Errorf(api.CodeBusy, "the node has a later order for volume %s", c.Name)
	}
	s.orders[c.Name] = n
	step := s.lead
	if c.Step == model.VolumeFollow {
		step = s.follow
	}
	answer, err := step(c)
	return &model.VolumeDone{Standby: answer}, err
}

func (s *Store) lead(c model.VolumeChange) (a model.StandbyAnswer, _ error) {
	if s.directory(c.Name) == "" || s.record(c.Name).ID != c.Copy {
		return a, api.Errorf(api.CodeBusy, "the node has another copy of volume %s", c.Name)
	}
	d, err := openDatabase(s.directory(c.Name), c.Standby.Directory)
	if errors.Is(err, fs.ErrNotExist) { // After a major upgrade, the database has another directory.
		return a, nil
	}
	if err != nil {
		return a, err
	}
	defer d.Close()
	if c.Standby.Settings == "" {
		err = d.removeSettings()
	} else {
		err = d.writeSettings(c.Copy, c.Standby)
	}
	if err != nil {
		return a, err
	}
	a.Changed = d.changed
	a.Foreign = foreignFile(s.directory(c.Name), c.Standby.Directory)
	a.Files, err = d.configuration()
	return a, err
}

func (s *Store) follow(c model.VolumeChange) (a model.StandbyAnswer, _ error) {
	d, err := openDatabase(s.standbyPath(c.Copy, trashData), c.Standby.Directory)
	if errors.Is(err, fs.ErrNotExist) {
		return a, errNoStandby
	}
	if err != nil {
		return a, err
	}
	defer d.Close()
	if err := d.adoptConfiguration(c.Standby.Files); err != nil {
		return a, err
	}
	if err := d.writeSettings(c.Copy, c.Standby); err != nil {
		return a, err
	}
	if record := s.standbyPath(c.Copy, trashRecord); !exists(record) {
		if err := d.write(standbySignal, nil); err != nil {
			return a, err
		}
		if err := dirtree.Flush(s.standbyPath(c.Copy)); err != nil {
			return a, err
		}
		err = writeRecord(record, api.TrashedCopy{ID: c.Copy, Volume: c.Name, Label: c.Label, Namespaces: c.Namespaces})
	}
	return model.StandbyAnswer{Changed: d.changed}, err
}

// promote may rename the files under their container. The volume's instance waits for that to end.
func (s *Store) promote(c model.VolumeChange) error {
	if !s.received(c) {
		if !exists(s.standbyPath(c.Copy, trashRecord)) {
			return errNoStandby
		}
		if err := s.checkCanReceive(c); err != nil {
			return err
		}
		if err := s.putInPlace(c.Name, newRecord(c), s.standbyPath(c.Copy, trashData)); err != nil {
			return err
		}
	}
	return s.dropStandby(c.Copy)
}

// dismiss deletes a standby that is incomplete, or that nobody needs and would crowd its disk.
func (s *Store) dismiss(id string, keep bool) error {
	var t api.TrashedCopy
	data := s.standbyPath(id, trashData)
	err := readRecord(s.standbyPath(id, trashRecord), &t)
	if errors.Is(err, fs.ErrNotExist) || !exists(data) {
		return s.dropStandby(id)
	}
	if err != nil {
		return err
	}
	if err := s.loadFor(t.Volume); err != nil {
		return err
	}
	c := model.VolumeChange{Name: t.Volume, By: "Cube", Label: t.Label, Namespaces: t.Namespaces, Filled: true}
	if keep && s.directory(t.Volume) == "" && s.checkCanReceive(c) == nil {
		r := newRecord(c)
		r.MarkedReplaced, r.LastWrite = true, lastWrite(data)
		if err := s.putInPlace(t.Volume, r, data); err != nil {
			return err
		}
		return s.dropStandby(id)
	}
	if !keep && checkRoom(data, data, false) != nil {
		return s.dropStandby(id)
	}
	t.ID = newID()
	t.At = time.Now().UTC()
	t.Until = t.At.Add(api.TrashRetention)
	if err := s.writeTrashEntry(t); err != nil {
		return err
	}
	if err := os.Rename(data, s.trashPath(t.ID, trashData)); err != nil {
		return err
	}
	return errors.Join(atomicfile.SyncDir(s.trashPath(t.ID)), s.dropStandby(id))
}

// dropStandby leaves what remains of a standby to TidyTrash.
func (s *Store) dropStandby(id string) error {
	if err := os.Rename(s.standbyPath(id), s.garbagePath(id)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
