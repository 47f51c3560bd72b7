package volumestore

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"cube/api"
	"cube/client/storage/volumetar"
	"cube/internal/model"
)

const incomingPrefix = ".incoming-"

// transfer tracks an attempt to receive a volume. The "running" and "failure" fields are guarded by Store.mu.
type transfer struct {
	move          string
	copied, total atomic.Int64
	running       bool
	failure       error // non-retryable error, if any
}

// checkCanReceive returns an error if the node cannot receive the named volume. A move may replace an empty volume but
// never overwrites data.
func (s *Store) checkCanReceive(c model.VolumeChange) error {
	name := c.Name
	if s.isConfigured(name) {
		return api.Errorf(api.CodeConflict,
			"volume %s is defined in the node's configuration: choose another node, or remove it there first",
			name)
	}
	files, err := os.ReadDir(s.path(name))
	switch {
	case len(files) > 0:
		return api.Errorf(api.CodeConflict, "volume %[1]s already contains other data there: choose another node, or see 'cube volume status %[1]s'", name)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return api.Errorf(api.CodeConflict, "failed to read volume %s: %w", name, err)
	}
	return s.checkLimits(c)
}

// Receive creates a volume from a stream written by volumetar.Pack. c.Request is the move ID. Receive returns
// CodeUnavailable if the stream is interrupted and CodeConflict if the failure is not retryable.
func (s *Store) Receive(c model.VolumeChange, data io.Reader) error {
	t, err := s.beginTransfer(c, func() error { return s.checkCanReceive(c) })
	if err != nil {
		return err
	}
	partial := s.path(incomingPrefix + c.Name)
	err = os.RemoveAll(partial)
	if err == nil {
		err = volumetar.Unpack(connection{data}, partial, func(done, all int64) {
			t.total.Store(all)
			t.copied.Store(done)
		})
	}
	if err == nil {
		err = s.adopt(c, partial)
	}
	_ = os.RemoveAll(partial) // If this cleanup fails, the next attempt or VolumeDiscard will report the error.
	return s.endTransfer(t, err)
}

func (s *Store) endTransfer(t *transfer, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.running = false
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return api.Errorf(api.CodeUnavailable, "%w", err)
	case err != nil:
		t.failure = api.Errorf(api.CodeConflict, "%w", err)
	}
	return t.failure
}

// connection is a reader that converts all read errors into io.ErrUnexpectedEOF to distinguish them from disk errors.
type connection struct{ io.Reader }

func (c connection) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// beginTransfer creates the store's directory, and calls accept with s.mu held. An error fails the move.
func (s *Store) beginTransfer(c model.VolumeChange, accept func() error) (*transfer, error) {
	if api.CheckVolumeName(c.Name) != nil || c.Request == "" {
		return nil, api.Errorf(api.CodeInvalid, "invalid move request for volume %.80q", c.Name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.receiving(c.Name) || s.received(c) {
		return nil, api.Errorf(api.CodeBusy, "volume %s is already being received", c.Name)
	}
	t := &transfer{move: c.Request}
	err := os.MkdirAll(s.dir, 0o711)
	if err == nil {
		err = accept()
	}
	if err != nil {
		t.failure = api.Errorf(api.CodeConflict, "%w", err)
	}
	t.running = t.failure == nil
	s.incoming[c.Name] = t
	return t, t.failure
}

// adopt installs a completed copy as the volume. It writes the volume's record first and then renames the directory
// into place. A crash between the two steps leaves a record with no directory, in which case the data must be copied
// again.
func (s *Store) adopt(c model.VolumeChange, partial string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.putInPlace(c.Name, newRecord(c), partial)
}

// putInPlace is adopt for a caller that holds s.mu.
func (s *Store) putInPlace(name string, r record, files string) error {
	if err := os.Remove(s.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// os.Remove fails on a non-empty directory, so existing data is never overwritten.
		return err
	}
	if err := s.write(name, r); err != nil {
		return err
	}
	delete(s.withdrawn, name)
	if err := os.Rename(files, s.path(name)); err != nil {
		return err
	}
	return s.sync()
}

func (s *Store) createdBy(c model.VolumeChange) bool {
	return c.Request != "" && s.made[c.Name].Request == c.Request
}

// receiving reports whether a move or a restore is transferring the volume's files. The caller must hold s.mu.
func (s *Store) receiving(name string) bool {
	t := s.incoming[name]
	return t != nil && t.running
}

// received reports whether the request has delivered its files, either as a new volume or staged for an existing one.
func (s *Store) received(c model.VolumeChange) bool {
	if s.createdBy(c) && s.exists(c.Name) {
		return true
	}
	return s.staged(c) && s.directory(c.Name) != ""
}

func (s *Store) progress(c model.VolumeChange) (*model.VolumeDone, error) {
	t := s.incoming[c.Name]
	done := &model.VolumeDone{Volume: s.volume(c.Name), Received: s.received(c), NeedsStop: s.restoresInside(c.Name)}
	if err := s.checkStillEmpty(c); err != nil {
		return nil, err
	}
	if t == nil || t.move != c.Request {
		return done, nil
	}
	done.Received = done.Received && !t.running
	done.Copied, done.Total = t.copied.Load(), t.total.Load()
	return done, t.failure
}

// discard cleans up after a failed move. It only deletes files created by that move.
func (s *Store) discard(c model.VolumeChange) error {
	if t := s.incoming[c.Name]; t != nil && t.running {
		return api.Errorf(api.CodeBusy, "volume %s is still being received", c.Name)
	}
	delete(s.incoming, c.Name)
	incomingErr := s.throwAway(c.Name, s.path(incomingPrefix+c.Name))
	stagedErr := s.discardStaged(c)
	if err := cmp.Or(incomingErr, stagedErr); err != nil || !s.createdBy(c) {
		return err
	}
	c.NoUndo = !c.Standby.Keep
	_, err := s.remove(c)
	return err
}

// retire deletes the source copy of a moved volume. Cube does not own the files in a statically configured volume, so
// they stay as a replaced copy.
func (s *Store) retire(c model.VolumeChange) error {
	if s.isConfigured(c.Name) {
		c.Step = model.VolumeMarkReplaced
		return s.changeRecord(c)
	}
	if r, made := s.made[c.Name]; !made || r.ID != c.Copy {
		return nil
	}
	_, err := s.remove(c)
	return err
}
