// Package namespaces lists namespaces and sets their quotas.
package namespaces

import (
	"context"
	"strings"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
)

// Service implements api.Namespaces. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
}

// New returns the service.
func New(r *replica.Replica) *Service {
	return &Service{replica: r}
}

func namespaceKeys(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return []fsm.WatchKey{{Table: fsm.TableQuotas}, {Table: fsm.TableJobs}, {Table: fsm.TableAllocations},
		{Table: fsm.TableEvaluations}}, nil
}

// ListNamespaces implements api.Namespaces.
func (s *Service) ListNamespaces(ctx context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Namespace]{
		Keys: namespaceKeys,
		Get: func(snapshot *fsm.Snapshot) ([]*api.Namespace, error) {
			out := []*api.Namespace{}
			for _, name := range snapshot.Namespaces() {
				if strings.HasPrefix(name, q.Prefix) && api.PermissionsFrom(ctx).Allows(api.CapRead, name) {
					out = append(out, snapshot.Namespace(name))
				}
			}
			return out, nil
		},
	})
}

// Namespace implements api.Namespaces.
func (s *Service) Namespace(ctx context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	if err := api.CheckNamespace(name); err != nil {
		return nil, api.ReadMeta{}, err
	}
	if err := api.PermissionsFrom(ctx).Require(api.CapRead, name); err != nil {
		return nil, api.ReadMeta{}, err
	}
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.Namespace]{
		Keys: namespaceKeys,
		Get: func(snapshot *fsm.Snapshot) (*api.Namespace, error) {
			n := snapshot.Namespace(name)
			unused := n.Jobs == 0 && n.Preview == nil
			if unused && api.IsPreview(name) {
				return nil, api.Errorf(api.CodeNotFound, "preview %q not found", name)
			}
			if unused && n.Quota == (api.Quota{}) && name != api.DefaultNamespace {
				return nil, api.Errorf(api.CodeNotFound, "namespace %q has no jobs and no quota", name)
			}
			return n, nil
		},
	})
}

// SetQuota implements api.Namespaces.
func (s *Service) SetQuota(_ context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	if err := api.CheckNamespace(name); err != nil {
		return nil, err
	}
	if err := change.CheckChange(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if _, err := s.replica.Apply(&fsm.SetQuota{Namespace: name, Change: change}, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return s.replica.Snapshot().Namespace(name), nil
}
