package rest

import (
	"context"
	"fmt"
	"testing"

	"cube/api"
)

func (e *echo) ListSecrets(_ context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
	return []*api.Secret{{Name: "db"}}, e.meta(q), e.err
}

func (e *echo) Secret(_ context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	return &api.Secret{Name: name}, e.meta(q), e.err
}

func (e *echo) SecretValue(_ context.Context, name string, version uint64) (*api.SecretValue, error) {
	return &api.SecretValue{Name: name, Version: version, Value: []byte("\x00\xff")}, e.err
}

func (e *echo) SetSecret(_ context.Context, name string, value []byte, w api.WriteMeta) (*api.SecretChange, error) {
	e.sent, e.write = value, w
	return &api.SecretChange{Name: name}, e.err
}

func (e *echo) RevertSecret(_ context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	e.sent, e.write = r, w
	return &api.SecretChange{Name: name}, e.err
}

func (e *echo) DeleteSecret(_ context.Context, name string, w api.WriteMeta) error {
	e.sent, e.write = name, w
	return e.err
}

func TestSecretValue(t *testing.T) {
	v, err := start(t, &echo{}).SecretValue(t.Context(), "shop:db", 2)
	if got := fmt.Sprint(v, err); got != "&{shop:db 2 [0 255]} <nil>" {
		t.Errorf("got %s", got)
	}
}
