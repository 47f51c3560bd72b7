package fsm

import (
	"cube/api"
	"cube/internal/protocol/wire"
)

type writer struct{ wire.Writer }

func (w *writer) resources(r api.Resources) {
	w.Varint(r.CPU)
	w.Varint(r.Memory)
	w.Varint(r.Disk)
}

type reader struct{ wire.Reader }

func newReader(b []byte) reader { return reader{wire.Reader{B: b}} }

func (r *reader) resources() api.Resources {
	return api.Resources{CPU: r.Varint(), Memory: r.Varint(), Disk: r.Varint()}
}

// json reads a length-prefixed JSON value.
func (r *reader) json(v any) {
	raw := r.Bytes()
	if r.Err != nil {
		return
	}
	if err := api.DecodeJSON(raw, v); err != nil {
		r.Fail("%w", err)
	}
}

// close returns the first error encountered. Trailing bytes are treated as an error.
func (r *reader) close() error {
	if r.Err == nil && len(r.B) > 0 {
		r.Fail("%d extra bytes", len(r.B))
	}
	return r.Err
}
