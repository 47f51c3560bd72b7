package server

import (
	"cmp"
	"context"
	"strings"

	"cube/api"
	"cube/fsm"
)

func namespaceKeys(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return []fsm.WatchKey{{Table: fsm.TableQuotas}, {Table: fsm.TableJobs}, {Table: fsm.TableAllocations},
		{Table: fsm.TableEvaluations}}, nil
}

// ListNamespaces implements api.Namespaces.
func (s *Server) ListNamespaces(ctx context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Namespace]{
		keys: namespaceKeys,
		get: func(snapshot *fsm.Snapshot) ([]*api.Namespace, error) {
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
func (s *Server) Namespace(ctx context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	if err := cmp.Or(api.CheckNamespace(name), api.PermissionsFrom(ctx).Require(api.CapRead, name)); err != nil {
		return nil, api.ReadMeta{}, err
	}
	return read(ctx, s, q, lookup[*api.Namespace]{
		keys: namespaceKeys,
		get: func(snapshot *fsm.Snapshot) (*api.Namespace, error) {
			n := snapshot.Namespace(name)
			if n.Jobs == 0 && n.Quota == (api.Quota{}) && name != api.DefaultNamespace {
				return nil, api.Errorf(api.CodeNotFound, "namespace %q has no jobs and no quota", name)
			}
			return n, nil
		},
	})
}

// SetQuota implements api.Namespaces.
func (s *Server) SetQuota(_ context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	if err := cmp.Or(api.CheckNamespace(name), change.CheckChange(), s.checkWrite(w)); err != nil {
		return nil, err
	}
	if _, err := s.proposer.apply(&fsm.SetQuota{Namespace: name, Change: change}, userOrigin(w)); err != nil {
		return nil, err
	}
	return s.machine.Snapshot().Namespace(name), nil
}
