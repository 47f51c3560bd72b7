package rest

import (
	"context"

	"cube/api"
)

func (e *echo) ListCertificates(_ context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return []*api.Certificate{{Name: "shop"}}, e.meta(q), e.err
}

func (e *echo) SetCertificate(_ context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	e.sent, e.write = r, w
	return &api.Certificate{Name: name}, e.err
}

func (e *echo) DeleteCertificate(_ context.Context, name string, w api.WriteMeta) error {
	e.sent, e.write = name, w
	return e.err
}

func (e *echo) RenewCertificate(_ context.Context, host string, w api.WriteMeta) error {
	e.sent, e.write = host, w
	return e.err
}

func (e *echo) SetEdgePermission(_ context.Context, id string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id}}, e.err
}
