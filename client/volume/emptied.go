package volume

import (
	"fmt"
	"slices"
	"time"

	"cube/api"
)

// A database that finds an empty directory starts over and looks healthy. So nothing starts on a volume that has had
// files and has none. The exception is a volume without backups that its own program empties, such as a spool. The
// store learns that by watching: the program runs on without files, or removes them when it stops.

// CheckStart returns an error if a program must not start to write to the volume.
func (s *Store) CheckStart(name string, backedUp bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, v := s.record(name), s.volume(name)
	switch {
	case r.Replaced:
		return fmt.Errorf("volume %[1]s is an old copy that was replaced: see 'cube volume status %[1]s'", name)
	case !r.Filled || (r.Drains && !backedUp) || !isEmpty(v.Path):
		return nil
	}
	r.Emptied = true
	s.note(name, r)
	return fmt.Errorf("volume %[1]s had data, and is now empty: see 'cube volume status %[1]s'", name)
}

// WatchWriters must be called regularly with the volumes that a running program may write to.
func (s *Store) WatchWriters(running []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	emptySince := map[string]time.Time{}
	for _, name := range running {
		if r := s.record(name); !r.Filled || r.Drains {
			continue
		}
		since, wasEmpty := s.emptySince[name]
		switch empty := isEmpty(s.volume(name).Path); {
		case wasEmpty && (!empty || time.Since(since) >= emptyDelay):
			s.noteDrains(name)
		case empty:
			emptySince[name] = api.Earliest(since, time.Now())
		}
	}
	s.emptySince = emptySince
}

// WatchStop calls stop, which ends a program that may write to the volumes.
func (s *Store) WatchStop(volumes []api.NodeVolume, stop func()) {
	filled := slices.DeleteFunc(slices.Clone(volumes), func(v api.NodeVolume) bool {
		return v.System || isEmpty(v.Path)
	})
	stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range filled {
		if isEmpty(v.Path) {
			s.noteDrains(v.Name)
		}
	}
}

func (s *Store) noteDrains(name string) {
	if r := s.record(name); r.ID != "" && !r.Drains {
		r.Drains = true
		s.note(name, r)
	}
}

// noteFiles updates a volume's record by whether it has files now.
func (s *Store) noteFiles(name string, hasFiles bool) {
	switch r := s.record(name); {
	case r.ID == "":
	case hasFiles && (!r.Filled || r.Emptied):
		r.Filled, r.Emptied = true, false
		s.note(name, r)
	case r.unsaved:
		s.note(name, r)
	}
}
