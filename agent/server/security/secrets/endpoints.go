package secrets

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// ListSecrets implements api.Secrets.
func (s *Service) ListSecrets(ctx context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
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
func (s *Service) Secret(ctx context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	found, meta, err := s.readSecrets(ctx, q, func(snapshot *fsm.Snapshot) ([]*fsm.Secret, error) {
		c, err := keyring.FindSecret(snapshot, name)
		return []*fsm.Secret{c}, err
	})
	if err != nil {
		return nil, meta, err
	}
	return found[0], meta, nil
}

// readSecrets describes the secrets selected by the find callback.
func (s *Service) readSecrets(ctx context.Context, q api.Query,
	find func(*fsm.Snapshot) ([]*fsm.Secret, error)) ([]*api.Secret, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Secret]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableSecrets}, fsm.WatchKey{Table: fsm.TableJobs}),
		Get: func(snapshot *fsm.Snapshot) (out []*api.Secret, _ error) {
			rows, err := find(snapshot)
			if err != nil || len(rows) == 0 {
				return nil, err
			}
			key, err := s.keyring.ClusterKey()
			if err != nil {
				return nil, err
			}
			users := secretUsers(snapshot)
			for _, c := range rows {
				view := &api.Secret{Name: c.Name}
				for _, v := range c.Versions {
					_, err := keyring.OpenSecret(key, c.Name, &v)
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
		for _, name := range j.PasswordSecrets() {
			if c, err := snapshot.Secret(name); err == nil {
				used[secretKey{name, c.Last}] = true
			}
		}
		for key := range used {
			users[key] = append(users[key], j.Name)
		}
	}
	return users
}

// SecretValue implements api.Secrets.
func (s *Service) SecretValue(ctx context.Context, name string, version uint64) (*api.SecretValue, error) {
	c, _, err := replica.Read(ctx, s.replica, api.Query{}, replica.Lookup[*fsm.Secret]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableSecrets}),
		Get:  func(snapshot *fsm.Snapshot) (*fsm.Secret, error) { return keyring.FindSecret(snapshot, name) },
	})
	if err != nil {
		return nil, err
	}
	v, err := c.Version(cmp.Or(version, c.Last))
	if err != nil {
		return nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	value, err := keyring.OpenSecret(key, c.Name, v)
	if err != nil {
		return nil, err
	}
	return &api.SecretValue{Name: c.Name, Version: v.Version, Value: value}, nil
}

// SetSecret implements api.Secrets.
func (s *Service) SetSecret(ctx context.Context, name string, value []byte,
	w api.WriteMeta) (*api.SecretChange, error) {
	name, err := api.CheckSecretName(name)
	if err != nil {
		return nil, err
	}
	if err := api.CheckSecretValue(value); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	return s.writeSecret(ctx, &fsm.SetSecret{Name: name, Sealed: keyring.SealSecret(key, name, value)}, w, name)
}

// SetSecrets implements api.Secrets.
func (s *Service) SetSecrets(ctx context.Context, r api.SecretBatch, w api.WriteMeta) (*api.SecretChange, error) {
	if err := r.Complete(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	names, command := slices.Sorted(maps.Keys(r.Values)), &fsm.SetSecrets{}
	for _, name := range names {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapSecretWrite, name); err != nil {
			return nil, err
		}
		command.Secrets = append(command.Secrets,
			fsm.SetSecret{Name: name, Sealed: keyring.SealSecret(key, name, r.Values[name])})
	}
	return s.writeSecret(ctx, command, auditlog.About(w, strings.Join(names, " "), ""), names...)
}

// RevertSecret implements api.Secrets.
func (s *Service) RevertSecret(ctx context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	c, err := keyring.FindSecret(s.replica.Snapshot(), name)
	if err != nil {
		return nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	// Check that the value can be decrypted. The state machine doesn't have the key, so it would otherwise roll out an
	// unreadable value. Missing versions are left for the state machine to report.
	if to, err := c.RevertTarget(r); err == nil {
		if _, err := keyring.OpenSecret(key, c.Name, to); err != nil {
			return nil, err
		}
	}
	return s.writeSecret(ctx, &fsm.RevertSecret{Name: c.Name, SecretRevert: r}, w, c.Name)
}

// writeSecret commits a change to the named secrets.
func (s *Service) writeSecret(ctx context.Context, body fsm.Body, w api.WriteMeta,
	names ...string) (*api.SecretChange, error) {
	check := s.access.NewHostCheck(ctx)
	for _, name := range names {
		if err := check.SecretUsers(name); err != nil {
			return nil, err
		}
	}
	snapshot := s.replica.Snapshot()
	r, err := s.replica.WriteJobs(body, w)
	if err != nil {
		return nil, err
	}
	secret := r.Jobs[0] // see fsm.SetSecret
	change := &api.SecretChange{Name: secret.Name, Version: secret.Version, Changed: secret.Changed,
		Registered: api.Registered{Index: r.Index, Jobs: []api.RegisteredJob{}}}
	for _, c := range r.Jobs[1:len(names)] {
		change.Others = append(change.Others, api.StoredSecret{Name: c.Name, Version: c.Version, Changed: c.Changed})
	}
	for _, j := range r.Jobs[len(names):] {
		if j.Changed {
			change.Jobs = append(change.Jobs, j)
			if _, reverts := body.(*fsm.RevertSecret); reverts { // That is what the warning would advise.
				continue
			}
			for _, name := range names {
				change.Warnings = append(change.Warnings, dataWarnings(snapshot.Job(j.Name), name)...)
			}
		} else {
			change.Skipped = append(change.Skipped, j.Name)
		}
	}
	for _, name := range names {
		change.Warnings = append(change.Warnings, namesakeWarning(api.PermissionsFrom(ctx), snapshot, name)...)
	}
	for r := range snapshot.Routes() {
		if r.Password == "" {
			continue
		}
		if slices.Contains(names, api.RootNamespaceOf(r.Job).Qualify(r.PasswordSecret())) {
			change.Routes = append(change.Routes, r.Pattern())
		}
	}
	return change, nil
}

// namesakeWarning points out a variable that has the name of a secret that no job uses. Someone who replaces a leaked
// key would otherwise believe that they are done.
func namesakeWarning(p *api.Permissions, snapshot *fsm.Snapshot, secret string) (found []api.Problem) {
	variable := api.ShortName(secret)
	for j := range snapshot.Jobs() {
		if j.Stopped || j.SecretName(variable) != secret {
			continue
		}
		if !p.Allows(api.CapRead, j.Namespace()) {
			continue
		}
		if _, uses := j.SecretVersions()[secret]; uses {
			return nil
		}
		if found == nil && slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return t.Env[variable] != "" }) {
			found = append(found, wording.VariableNotSecret(j, variable))
		}
	}
	return found
}

// dataWarnings names the tasks with data that get a new value without consent. The guard only asks about passwords.
func dataWarnings(j *api.Job, secret string) (found []api.Problem) {
	if j == nil || j.Type.Completes() {
		return nil
	}
	for _, t := range j.Tasks {
		if _, uses := t.Inputs().AllSecrets()[api.ShortName(secret)]; !uses {
			continue
		}
		if t.KeepsData() && !slices.Contains(j.DatabaseSecrets(t), secret) {
			found = append(found, wording.SecretUnderData(j.Name, t.Name, secret))
		}
	}
	return found
}

// DeleteSecret implements api.Secrets.
func (s *Service) DeleteSecret(ctx context.Context, name string, w api.WriteMeta) error {
	name, err := api.CheckSecretName(name)
	if err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	if err := s.access.NewHostCheck(ctx).SecretUsers(name); err != nil {
		return err
	}
	_, err = s.replica.Apply(&fsm.DeleteSecret{Name: name}, replica.UserOrigin(w))
	return err
}
