package rest

import (
	"context"

	"cube/api"
)

func (e *echo) ListNamespaces(_ context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return []*api.Namespace{{Name: "shop"}}, e.meta(q), e.err
}

func (e *echo) Namespace(_ context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	return &api.Namespace{Name: name}, e.meta(q), e.err
}

func (e *echo) SetQuota(_ context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	e.sent, e.write = change, w
	return &api.Namespace{Name: name}, e.err
}
