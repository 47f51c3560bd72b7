package fsm

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"cube/api"
)

// Secret is a row in the secret table. Stored rows are immutable. The state machine only ever sees ciphertext.
type Secret struct {
	Name     string
	Last     uint64          // the last version number used; preserved when the secret is deleted
	Versions []SecretVersion // newest first; empty if the secret was deleted
	// RolledBack lists the jobs that failed with the current version and were rolled back to an earlier one. These jobs
	// keep the earlier version until the secret is set again.
	RolledBack []string `json:",omitempty"`
}

// SecretVersion is one value of a secret.
type SecretVersion struct {
	Version uint64
	Sealed  []byte
	SetAt   time.Time
	SetBy   string
	CopyOf  uint64 `json:",omitempty"`
}

// Version returns the given version, or a CodeNotFound error if it is not retained.
func (c *Secret) Version(number uint64) (*SecretVersion, error) {
	i := slices.IndexFunc(c.Versions, func(v SecretVersion) bool { return v.Version == number })
	if i < 0 {
		return nil, api.Errorf(api.CodeNotFound,
			"secret %q has no version %d. To list its versions, run 'cube secret history %s'", c.Name, number, c.Name)
	}
	return &c.Versions[i], nil
}

func newSecrets() *btree.BTreeG[*Secret] {
	return newTree(func(a, b *Secret) bool { return a.Name < b.Name })
}

// Secret returns the named secret or a CodeNotFound error. A returned secret always has at least one version.
func (t *tables) Secret(name string) (*Secret, error) {
	if c, ok := t.secrets.Get(&Secret{Name: name}); ok && len(c.Versions) > 0 {
		return c, nil
	}
	return nil, api.Errorf(api.CodeNotFound, "secret %.130q not found", name)
}

// Secrets yields all secrets, ordered by name.
func (s *Snapshot) Secrets() iter.Seq[*Secret] {
	return func(yield func(*Secret) bool) {
		s.secrets.Scan(func(c *Secret) bool { return len(c.Versions) == 0 || yield(c) })
	}
}

// VersionsHoldingOtherSecrets returns the earlier job versions that still have live instances and use different secrets
// than the current version. It only scans the instances if the job's secrets have changed.
func (s *Snapshot) VersionsHoldingOtherSecrets(name string) (out []*api.Job) {
	j, ok := s.jobs.rows.Get(name)
	if !ok || len(j.versions) < 2 {
		return nil
	}
	current := j.current().SecretVersions()
	candidates := map[uint64]*api.Job{}
	for _, v := range j.versions[1:] {
		if !maps.Equal(v.job.SecretVersions(), current) {
			candidates[v.job.Version] = v.job
		}
	}
	s.eachOfJob(j.handle, func(a allocation) bool {
		if old := candidates[uint64(a.version)]; old != nil && a.live() {
			out = append(out, old)
			delete(candidates, old.Version)
		}
		return len(candidates) > 0
	})
	return out
}

func (s *state) putSecret(c *Secret) {
	s.secrets.Set(c)
	s.touch(WatchKey{Table: TableSecrets})
}

func (t *tables) persistSecrets(k *snapshotWriter) {
	t.secrets.Scan(func(c *Secret) bool {
		k.json(c)
		return k.row()
	})
}

func (s *state) restoreSecret(r *reader) {
	c := &Secret{}
	if r.json(c); r.Err != nil {
		return
	}
	if _, twice := s.secrets.Set(c); twice || len(c.Versions) > 0 && c.Versions[0].Version != c.Last {
		r.Fail("secret %q is invalid", c.Name)
	}
}
