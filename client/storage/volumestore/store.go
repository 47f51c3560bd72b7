// Package volumestore manages a node's volumes, whether statically configured or created through the API.
package volumestore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/share"
	"cube/internal/model"
)

// withdrawTime is how long a volume stays unavailable while waiting for the servers to confirm its deletion. If the
// confirmation never arrives, the volume becomes available to tasks again.
const withdrawTime = 30 * time.Second

// Store manages a node's volumes. Volumes created through the API are stored under a single directory:
//
//	NAME/            the data
//	NAME.json        its record: who created it, how it may be used, and which copy of the data it holds
//	.host-NAME       the record of a configured volume
//	.removed-*/      data that is being deleted for good
//	.trash/          data that was deleted or replaced
//	.standbys/       copies that follow a database on another node
//	.incoming-NAME/  data that is being received from another node
//	.mount-NAME      the mount point that held the volume when it was last backed up
//	.staged-NAME     a restore that replaces the volume's files; see phaseStaged for its later names
//
// A volume exists if its JSON file exists. A Store must be created with New and is safe for concurrent use.
type Store struct {
	Sizes
	dir       string
	guard     *Guard
	seeding   share.Pool // one unit for each volume
	deleting  share.Pool // one unit for each tree of garbage
	baselines baselines

	mu     sync.Mutex // guards the fields below and the files in dir
	static []api.NodeVolume
	made   map[string]record
	hosted map[string]record // of the configured volumes
	// withdrawn records when each volume that is pending deletion becomes available again.
	withdrawn map[string]time.Time
	incoming  map[string]*transfer   // the latest attempt to receive each volume
	loaded    bool                   // true once all files in dir have been read
	hadData   map[volumeID]time.Time // when files were last seen in each volume

	orders map[string]model.OrderNumber // by volume: the latest for its primary or its standby
}

// New returns a Store for the statically configured volumes and those stored in dir. It doesn't access the disk; dir is
// created along with the first volume.
func New(dir string, static []api.NodeVolume, guard *Guard) *Store {
	return &Store{dir: dir, static: static, guard: guard, made: map[string]record{}, hosted: map[string]record{},
		withdrawn: map[string]time.Time{}, incoming: map[string]*transfer{}, orders: map[string]model.OrderNumber{}}
}

// SetStatic replaces the statically configured volumes, in the Store and in its Guard. It doesn't touch their data.
func (s *Store) SetStatic(static []api.NodeVolume) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.static = static
	s.guard.static.Store(&static)
	s.loaded = false // The next load reads the records of the new ones.
}

// Refresh brings the store up to date with the disk: it finishes the restores that a crash has interrupted, and records
// which volumes have files. That leaves the volumes that are available to tasks, sorted by name. If some are
// unavailable, the error says why.
func (s *Store) Refresh() ([]api.NodeVolume, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.load()
	all, unsafe := s.guard.filter(s.static)
	err = errors.Join(err, unsafe)
	for _, name := range slices.Sorted(maps.Keys(s.made)) {
		until, gone := s.withdrawn[name]
		switch {
		case s.isConfigured(name):
			err = errors.Join(err,
				fmt.Errorf("volume %s is overridden by a volume with the same name in the agent configuration", name))
		case !gone || !time.Now().Before(until):
			delete(s.withdrawn, name)
			all = append(all, s.volume(name))
		}
	}
	slices.SortStableFunc(all, func(a, b api.NodeVolume) int { return cmp.Compare(a.Name, b.Name) })
	var found []api.NodeVolume
	for _, v := range all {
		if problem := s.makeReady(v); problem != nil {
			err = errors.Join(err, problem)
		} else {
			found = append(found, v)
		}
	}
	s.markEmpty(found)
	return found, err
}

// makeReady finishes a restore that a crash has interrupted. It returns an error unless the volume is whole.
func (s *Store) makeReady(v api.NodeVolume) error {
	records, _ := s.records(v.Name)
	if _, read := records[v.Name]; !read && !v.System { // Using the volume would overwrite the record.
		return fmt.Errorf("volume %s is unavailable without its record", v.Name)
	}
	if err := s.finishReplacement(v.Name); err != nil {
		return err
	}
	info, err := os.Stat(v.Path)
	switch {
	case err != nil:
		return fmt.Errorf("volume %s: %w", v.Name, err)
	case !info.IsDir() && !v.System:
		return fmt.Errorf("volume %s: %s is not a directory", v.Name, v.Path)
	}
	return nil
}

// Change performs one step of a volume create, move or remove operation. Invalid requests return an *api.Error and have
// no side effects. A failed VolumeMake also has no side effects.
func (s *Store) Change(c model.VolumeChange) (*model.VolumeDone, error) {
	done, err := s.change(c)
	if err != nil {
		return done, err
	}
	switch c.Step {
	case model.VolumeRemove, model.VolumeRetire, model.VolumeDiscard: // The caller may be waiting for the room.
		if err := s.deleteGarbage(c.Name); err != nil {
			return nil, s.errDataRemains(c.Name, err)
		}
	}
	return done, nil
}

func (s *Store) change(c model.VolumeChange) (*model.VolumeDone, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.loadFor(c.Name)
	if err != nil {
		return nil, err
	}
	switch c.Step {
	case model.VolumeMake:
		return s.create(c)
	case model.VolumeProgress:
		return s.progress(c)
	case model.VolumeInstall:
		return s.install(c)
	case model.VolumeAccept:
		err = s.checkCanReceive(c)
	case model.VolumeDiscard:
		err = s.discard(c)
	case model.VolumeRetire:
		err = s.retire(c)
	case model.VolumeContinue, model.VolumeMarkReplaced, model.VolumeRelabel, model.VolumeRenew:
		err = s.changeRecord(c)
	case model.VolumeErase:
		if err := s.checkTrashed(c.Name, c.Copy); err != nil {
			return nil, err
		}
		err = s.erase(c.Name, c.Copy)
	default:
		return s.removalStep(c)
	}
	return &model.VolumeDone{Volume: s.volume(c.Name)}, err
}

// CreateOnce creates a volume unless it exists. Normally, the servers decide whether a volume that has disappeared may
// be replaced. But they don't bind slots to per-node volumes, so CreateOnce never replaces those.
func (s *Store) CreateOnce(c model.VolumeChange) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadFor(c.Name); err != nil {
		return err
	}
	_, known := s.made[c.Name]
	if known && s.exists(c.Name) {
		return nil
	}
	if known && c.Label.Kind == api.VolumePerNode {
		return nil
	}
	_, err := s.create(c)
	return err
}

// Missing returns the names of the configured volumes that are not among those that Refresh returned.
func (s *Store) Missing(found []api.NodeVolume) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.static {
		if !slices.ContainsFunc(found, func(o api.NodeVolume) bool { return o.Name == v.Name }) {
			names = append(names, v.Name)
		}
	}
	return names
}

func (s *Store) removalStep(c model.VolumeChange) (*model.VolumeDone, error) {
	if _, ok := s.made[c.Name]; !ok {
		if s.isConfigured(c.Name) {
			return nil, api.Errorf(api.CodeConflict,
				"volume %s is defined in the node's configuration and must be removed there", c.Name)
		}
		return nil, api.Errorf(api.CodeNotFound, "volume %s not found", c.Name)
	}
	done := &model.VolumeDone{Volume: s.volume(c.Name)}
	switch c.Step {
	case model.VolumeWithdraw:
		s.withdrawn[c.Name] = time.Now().Add(withdrawTime)
	case model.VolumeOffer:
		delete(s.withdrawn, c.Name)
	case model.VolumeRemove:
		if until, ok := s.withdrawn[c.Name]; !ok || !time.Now().Before(until) {
			return nil, api.Errorf(api.CodeConflict,
				"timed out removing volume %s; it is still available to tasks. Try again", c.Name)
		}
		return s.remove(c)
	default:
		return nil, api.Errorf(api.CodeNotSupported,
			"the node's agent does not support volume operation %.20q: upgrade the agent", c.Step)
	}
	return done, nil
}

func (s *Store) isConfigured(name string) bool {
	return slices.ContainsFunc(s.static, func(v api.NodeVolume) bool { return v.Name == name })
}

// exists reports whether the named volume's directory still exists. If the directory was deleted externally, the volume
// can be recreated.
func (s *Store) exists(name string) bool {
	info, err := os.Stat(s.path(name))
	return err == nil && info.IsDir()
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }

func (s *Store) volume(name string) api.NodeVolume {
	if i := slices.IndexFunc(s.static, func(v api.NodeVolume) bool { return v.Name == name }); i >= 0 {
		v := s.static[i]
		v.CopyRecord = s.hosted[name].CopyRecord
		return v
	}
	r := s.made[name]
	return api.NodeVolume{
		Name: name, Path: s.path(name), ReadOnly: r.ReadOnly,
		Made: &api.VolumeOrigin{By: r.By, At: r.At}, Namespaces: r.Namespaces, CopyRecord: r.CopyRecord,
	}
}

// loadFor returns an error if a volume's name is invalid, or its record can't be read.
func (s *Store) loadFor(name string) error {
	if err := api.CheckVolumeName(name); err != nil { // Validate the name because it is used in file paths.
		return api.Errorf(api.CodeInvalid, "volume name %.80q %w", name, err)
	}
	problem := s.load()
	if _, known := s.made[name]; !known && problem != nil && exists(s.path(name)+".json") {
		return api.Errorf(api.CodeInternal, "failed to read volume %s: %w", name, problem)
	}
	return nil
}

// load reads dir the first time it is called. Unreadable files are listed in the error, and the corresponding volumes
// are unavailable.
func (s *Store) load() error {
	if s.loaded {
		return nil
	}
	files, err := filepath.Glob(filepath.Join(s.dir, "*.json"))
	if err != nil {
		return fmt.Errorf("failed to list volumes in %s: %w", s.dir, err)
	}
	problems := s.loadHosted()
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		var r record
		err := readRecord(file, &r)
		if err == nil {
			if wrong := api.CheckVolumeName(name); wrong != nil {
				err = fmt.Errorf("the name %w", wrong)
			}
		}
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("volume %s: failed to read %s: %w", name, file, err))
			continue
		}
		if r.ID == "" { // The record was written by hand.
			r.ID, r.unsaved = newID(), true
		}
		if _, known := s.made[name]; !known {
			s.made[name] = r
		}
	}
	s.loaded = problems == nil
	return problems
}

func (s *Store) create(c model.VolumeChange) (*model.VolumeDone, error) {
	if r, ok := s.made[c.Name]; ok && s.exists(c.Name) {
		if c.Request != "" && r.Request == c.Request {
			return &model.VolumeDone{Volume: s.volume(c.Name)}, nil
		}
		return nil, api.Errorf(api.CodeConflict, "volume %s already exists on this node", c.Name)
	}
	if s.isConfigured(c.Name) {
		return nil, api.Errorf(api.CodeConflict, "volume %s already exists in this node's configuration", c.Name)
	}
	if err := s.checkLimits(c); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(s.dir, 0o711); err != nil {
		return nil, fmt.Errorf("failed to create volumes directory: %w", err)
	}
	path := s.path(c.Name)
	err := os.Mkdir(path, 0o777)
	done := &model.VolumeDone{Kept: errors.Is(err, fs.ErrExist)}
	if err == nil {
		err = os.Chmod(path, 0o777) // override the umask, since containers can run as any user
	}
	if err != nil && !done.Kept {
		return nil, fmt.Errorf("failed to create volume %s: %w", c.Name, err)
	}
	if err := s.write(c.Name, newRecord(c)); err != nil {
		return nil, fmt.Errorf("failed to create volume %s: %w", c.Name, err)
	}
	delete(s.withdrawn, c.Name)
	done.Volume = s.volume(c.Name)
	return done, nil
}

// checkLimits returns an error if a new volume would be invalid, or one too many.
func (s *Store) checkLimits(c model.VolumeChange) error {
	err := api.CheckVolumes([]api.NodeVolume{{Name: c.Name, Path: s.path(c.Name), Namespaces: c.Namespaces}})
	if _, replaces := s.made[c.Name]; err != nil || replaces {
		return err
	}
	if len(s.made)+len(s.static) >= api.MaxNodeVolumes {
		return api.Errorf(api.CodeInvalid, "the node has reached its limit of %d volumes", api.MaxNodeVolumes)
	}
	return nil
}

// remove removes a created volume. Its data goes to the trash, unless c.NoUndo is set, which works on a full disk too.
func (s *Store) remove(c model.VolumeChange) (*model.VolumeDone, error) {
	done := &model.VolumeDone{Volume: s.volume(c.Name)}
	to := s.garbagePath(c.Name)
	if !c.NoUndo && s.exists(c.Name) && !isEmpty(s.path(c.Name)) {
		t, err := s.prepareTrash(c.Name, c.Request)
		if err != nil {
			return nil, err
		}
		done.Trashed, to = &t, t.Path
	}
	err := os.Rename(s.path(c.Name), to)
	if err == nil || !s.exists(c.Name) {
		err = atomicfile.SyncDir(filepath.Dir(to))
		if err == nil {
			err = os.RemoveAll(s.path(c.Name) + ".json")
		}
	}
	if err != nil {
		return nil, fmt.Errorf("failed to delete volume %s: %w", c.Name, err)
	}
	delete(s.made, c.Name)
	delete(s.withdrawn, c.Name)
	if err := errors.Join(s.sync(), os.RemoveAll(s.path(mountPrefix+c.Name))); err != nil {
		return nil, s.errDataRemains(c.Name, err)
	}
	return done, nil
}

func (s *Store) errDataRemains(name string, cause error) error {
	return api.Errorf(api.CodeInternal, "volume %s was deleted, but some of its data remains in %s: %w", name, s.dir,
		cause)
}

func (s *Store) sync() error { return atomicfile.SyncDir(s.dir) }
