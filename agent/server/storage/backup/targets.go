package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
)

// Target is a backup block of the cluster's settings, with its store.
type Target struct {
	To    string // the store's address
	Store Store
	Every time.Duration
	Keep  int // number of verified backups to keep; at least 1
}

// OpenTargets returns the stores that a user has named, for reading only. It connects to none of them.
func OpenTargets(blocks []api.BackupStore) (targets []Target, _ error) {
	given := api.Settings{Backups: blocks}
	if err := given.Complete(&api.Settings{}); err != nil {
		return nil, err
	}
	for _, b := range given.Backups {
		targets = append(targets, newTarget(b))
	}
	return targets, nil
}

func newTarget(b api.BackupStore) Target {
	t := Target{To: b.To, Every: b.Interval(), Keep: b.Kept(), Store: NewDirectory(b.To)}
	if b.IsBucket() {
		t.Store = newS3(S3Config{Address: b.To, Region: b.Region, KeyID: b.AccessKeyID,
			SecretKey: string(b.SecretAccessKey), Roots: b.CA.Pool()})
	}
	return t
}

// open returns the target for a block, for use on this server.
func (s *Service) open(b api.BackupStore) Target {
	t := newTarget(b)
	t.Store = withDataDir(t.Store, s.dataDir)
	if d, ok := t.Store.(*directory); ok {
		d.marker.agentDir = filepath.Dir(s.dataDir)
	}
	if s.WrapStore != nil {
		t.Store = s.WrapStore(t.Store)
	}
	return t
}

// Targets returns the stores in the cluster's settings. While the cluster is on hold, they refuse to write.
func (s *Service) Targets() []Target { return s.targetsIn(s.replica.Snapshot()) }

func (s *Service) targetsIn(snapshot *fsm.Snapshot) []Target {
	blocks := s.keyring.Settings(snapshot).Backups
	s.mu.Lock()
	defer s.mu.Unlock()
	targets := make([]Target, len(blocks))
	for i, b := range blocks {
		if known := indexOfBlock(s.blocks, b); known >= 0 { // A store keeps its connections and its limits.
			targets[i] = s.targets[known]
		} else {
			targets[i] = s.open(b)
		}
	}
	s.blocks, s.targets = blocks, slices.Clone(targets)
	if refusal := snapshot.CheckNotHeld(); refusal != nil {
		for i, t := range targets {
			targets[i].Store = readOnlyStore{t.Store, refusal}
		}
	}
	return targets
}

func indexOfBlock(blocks []api.BackupStore, b api.BackupStore) int {
	return slices.IndexFunc(blocks, func(o api.BackupStore) bool { return reflect.DeepEqual(o, b) })
}

// readOnlyStore answers each write with a refusal.
type readOnlyStore struct {
	Store
	refusal error
}

func (s readOnlyStore) Put(context.Context, string, []byte) error        { return s.refusal }
func (s readOnlyStore) PutFrom(context.Context, string, io.Reader) error { return s.refusal }
func (s readOnlyStore) Delete(context.Context, string) error             { return s.refusal }

// TrySettings implements settings.Subsystem.
func (s *Service) TrySettings(ctx context.Context, old, next *api.Settings) error {
	for _, b := range next.Backups {
		if slices.ContainsFunc(old.Backups, b.SameAccess) {
			continue
		}
		if b.IsPlainHTTP() && s.replica.FSMVersion() < 2 { // An older server would take it for a directory.
			return api.Errorf(api.CodeIncompatible,
				"cannot use http:// until all servers are upgraded and online: see 'cube server members'")
		}
		if err := tryStore(ctx, s.open(b).Store, s.replica.Snapshot().Held()); err != nil {
			return fmt.Errorf("backup %q: server %s cannot use the store: %w", b.To, s.replica.Name(), err)
		}
	}
	return nil
}

// tryStore lists the store, and then writes, reads and deletes a file. That tests every permission that backups need.
func tryStore(ctx context.Context, store Store, onlyRead bool) error {
	if _, err := listEntries(ctx, store); err != nil {
		return err
	}
	if onlyRead {
		return nil
	}
	ctx, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	name := filePrefix + "trial-" + rand.Text()
	if err := store.Put(ctx, name, []byte(name)); err != nil {
		return err
	}
	_, readErr := store.Get(ctx, name, int64(len(name)))
	deleteErr := store.Delete(ctx, name)
	if readErr != nil {
		return readErr
	}
	return deleteErr
}

// errNoStore is the answer to a request that needs a store.
func errNoStore() error {
	return api.Errorf(api.CodeInvalid, "the cluster has no store for backups: add a backup block to its settings with 'cube settings apply'. For the backups of a lost cluster, use -settings")
}

var errKeyLost = errors.New("secret_access_key was lost in a restore: set it again with 'cube settings apply'")
