package fsm

import (
	"cube/api"
	"cube/internal/protocol/wire"
)

// writer encodes rows and commands. A codec that differs between FSM versions asks for the format.
type writer struct {
	wire.Writer
	format uint16
}

func (w *writer) encodeJSON(v any) ([]byte, error) { return migrations.Encode(int(w.format), v) }

func (w *writer) resources(r api.Resources) {
	w.Varint(r.CPU)
	w.Varint(r.Memory)
	w.Varint(r.Disk)
}

// reader is the counterpart of writer.
type reader struct {
	wire.Reader
	format uint16
}

func newReader(b []byte, format uint16) reader { return reader{wire.Reader{B: b}, format} }

func (r *reader) resources() api.Resources {
	return api.Resources{CPU: r.Varint(), Memory: r.Varint(), Disk: r.Varint()}
}

// json reads a length-prefixed JSON value.
func (r *reader) json(v any) {
	raw := r.Bytes()
	if r.Err != nil {
		return
	}
	if err := migrations.Decode(int(r.format), raw, v); err != nil {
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
