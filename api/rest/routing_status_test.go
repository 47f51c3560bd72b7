package rest

import (
	"context"

	"cube/api"
)

func (e *echo) ListRoutes(_ context.Context, q api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	return []*api.RouteView{{Name: "example.com"}}, e.meta(q), e.err
}

func (e *echo) ListServices(_ context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return []*api.ServiceView{{Job: "web"}}, e.meta(q), e.err
}

func (e *echo) JobServices(_ context.Context, name string, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return []*api.ServiceView{{Job: name}}, e.meta(q), e.err
}
