package server

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

// ListSecrets implements api.Secrets.
func (s *Server) ListSecrets(ctx context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
	return s.readSecrets(ctx, q, func(snapshot *fsm.Snapshot) (rows []*fsm.Secret, _ error) {
		for c := range snapshot.Secrets() {
			namespace, _ := api.SplitName(c.Name)
			if strings.HasPrefix(c.Name, q.Prefix) && api.PermissionsFrom(ctx).Allows(api.CapSecretUse, namespace) {
				rows = append(rows, c)
			}
		}
		return rows, nil
	})
}

// Secret implements api.Secrets.
func (s *Server) Secret(ctx context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	found, meta, err := s.readSecrets(ctx, q, func(snapshot *fsm.Snapshot) ([]*fsm.Secret, error) {
		c, err := findSecret(snapshot, name)
		return []*fsm.Secret{c}, err
	})
	if err != nil {
		return nil, meta, err
	}
	return found[0], meta, nil
}

func findSecret(snapshot *fsm.Snapshot, name string) (*fsm.Secret, error) {
	name, err := api.CheckSecretName(name)
	if err != nil {
		return nil, err
	}
	return snapshot.Secret(name)
}

// readSecrets describes the secrets selected by the find callback.
func (s *Server) readSecrets(ctx context.Context, q api.Query,
	find func(*fsm.Snapshot) ([]*fsm.Secret, error)) ([]*api.Secret, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Secret]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableSecrets}, fsm.WatchKey{Table: fsm.TableJobs}),
		get: func(snapshot *fsm.Snapshot) (out []*api.Secret, _ error) {
			rows, err := find(snapshot)
			if err != nil || len(rows) == 0 {
				return nil, err
			}
			key, err := s.clusterKey()
			if err != nil {
				return nil, err
			}
			users := secretUsers(snapshot)
			for _, c := range rows {
				view := &api.Secret{Name: c.Name}
				for _, v := range c.Versions {
					_, err := openSecret(key, c.Name, &v)
					view.Versions = append(view.Versions, api.SecretVersion{Version: v.Version, SetAt: v.SetAt,
						SetBy: v.SetBy, CopyOf: v.CopyOf, UsedBy: users[secretKey{c.Name, v.Version}],
						Lost: err != nil})
				}
				out = append(out, view)
			}
			return out, nil
		},
	})
}

type secretKey struct {
	name    string
	version uint64
}

// secretUsers returns the jobs that use each version of a secret, except for stopped jobs and child jobs.
func secretUsers(snapshot *fsm.Snapshot) map[secretKey][]string {
	users := map[secretKey][]string{}
	for j := range snapshot.Jobs() {
		if j.Stopped || j.Parent != "" {
			continue
		}
		used := map[secretKey]bool{}
		for _, v := range append(snapshot.VersionsHoldingOtherSecrets(j.Name), j) {
			for name, version := range v.SecretVersions() {
				used[secretKey{name, version}] = true
			}
		}
		for key := range used {
			users[key] = append(users[key], j.Name)
		}
	}
	return users
}

// SecretValue implements api.Secrets.
func (s *Server) SecretValue(ctx context.Context, name string, version uint64) (*api.SecretValue, error) {
	c, _, err := read(ctx, s, api.Query{}, lookup[*fsm.Secret]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableSecrets}),
		get:  func(snapshot *fsm.Snapshot) (*fsm.Secret, error) { return findSecret(snapshot, name) },
	})
	if err != nil {
		return nil, err
	}
	v, err := c.Version(cmp.Or(version, c.Last))
	if err != nil {
		return nil, err
	}
	key, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	value, err := openSecret(key, c.Name, v)
	if err != nil {
		return nil, err
	}
	return &api.SecretValue{Name: c.Name, Version: v.Version, Value: value}, nil
}

// SetSecret implements api.Secrets.
func (s *Server) SetSecret(ctx context.Context, name string, value []byte, w api.WriteMeta) (*api.SecretChange, error) {
	name, err := api.CheckSecretName(name)
	if err := cmp.Or(err, api.CheckSecretValue(value), s.checkWrite(w)); err != nil {
		return nil, err
	}
	key, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	same := false
	if c, err := s.machine.Snapshot().Secret(name); err == nil {
		if v, err := c.Version(c.Last); err == nil {
			current, err := openSecret(key, name, v)
			same = err == nil && bytes.Equal(current, value)
		}
	}
	return s.writeSecret(ctx, name, &fsm.SetSecret{Name: name, Sealed: sealSecret(key, name, value)}, !same, w)
}

// RevertSecret implements api.Secrets.
func (s *Server) RevertSecret(ctx context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	c, err := findSecret(s.machine.Snapshot(), name)
	if err != nil {
		return nil, err
	}
	key, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	// Check that the value can be decrypted. The state machine doesn't have the key, so it would otherwise roll out an
	// unreadable value. Missing versions are left for the state machine to report.
	if to, err := c.RevertTarget(r); err == nil {
		if _, err := openSecret(key, c.Name, to); err != nil {
			return nil, err
		}
	}
	return s.writeSecret(ctx, c.Name, &fsm.RevertSecret{Name: c.Name, SecretRevert: r}, true, w)
}

// writeSecret commits a change to a secret. newValue is false if the secret already has the value.
func (s *Server) writeSecret(ctx context.Context, name string, body fsm.Body, newValue bool,
	w api.WriteMeta) (*api.SecretChange, error) {
	if err := s.newHostCheck(ctx).secretUsers(name); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	if err := s.refuseDiscard(ctx, snapshot, w, withLatestSecret(snapshot, name, newValue)...); err != nil {
		return nil, err
	}
	r, err := s.writeJobs(body, w)
	if err != nil {
		return nil, err
	}
	secret := r.Jobs[0] // see fsm.SetSecret
	change := &api.SecretChange{Name: secret.Name, Version: secret.Version, Changed: secret.Changed,
		Registered: api.Registered{Index: r.Index, Jobs: []api.RegisteredJob{}}}
	for _, j := range r.Jobs[1:] {
		if j.Changed {
			change.Jobs = append(change.Jobs, j)
		} else {
			change.Skipped = append(change.Skipped, j.Name)
		}
	}
	return change, nil
}

// DeleteSecret implements api.Secrets.
func (s *Server) DeleteSecret(ctx context.Context, name string, w api.WriteMeta) error {
	name, err := api.CheckSecretName(name)
	if err := cmp.Or(err, s.checkWrite(w)); err != nil {
		return err
	}
	if err := s.newHostCheck(ctx).secretUsers(name); err != nil {
		return err
	}
	_, err = s.proposer.apply(&fsm.DeleteSecret{Name: name}, userOrigin(w))
	return err
}

// outdatedSecrets returns the value for api.Registered.OutdatedSecrets.
func outdatedSecrets(snapshot *fsm.Snapshot, jobs []api.RegisteredJob) (names []string) {
	for _, registered := range jobs {
		j := snapshot.JobVersion(registered.Name, registered.Version)
		if j == nil {
			continue
		}
		for name, version := range j.SecretVersions() {
			c, err := snapshot.Secret(name)
			if err == nil && version != c.Last && slices.Contains(c.RolledBack, j.Name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
