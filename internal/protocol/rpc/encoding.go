package rpc

import (
	"cube/api"
	"cube/internal/protocol/wire"
)

// Polls and reports make up most of the traffic in a busy cluster, so they use a handwritten binary encoding. Each
// message starts with a format version, and decoders reject unknown versions. Trailing data is ignored so that newer
// releases can append fields.

// layout is the current format version.
const layout = 1

type layoutWriter struct{ wire.Writer }

func newLayoutWriter(size int) *layoutWriter {
	w := &layoutWriter{wire.Writer{B: make([]byte, 0, size)}}
	w.Uint8(layout)
	return w
}

type layoutReader struct{ wire.Reader }

func newLayoutReader(b []byte) *layoutReader {
	r := &layoutReader{wire.Reader{B: b}}
	if v := r.Uint8(); r.Err == nil && v != layout {
		r.B = nil
		r.Err = api.Errorf(api.CodeIncompatible,
			"this version of Cube does not support message format %d: update the servers before the clients", v)
	}
	return r
}

// done returns the first error as an *api.Error, or nil.
func (r *layoutReader) done() error {
	if r.Err != nil && api.CodeOf(r.Err) != api.CodeIncompatible {
		return api.Errorf(api.CodeInvalid, "failed to read message: %w", r.Err)
	}
	return r.Err
}

// name writes s, or a single zero byte if s matches the previous name. Names often repeat, so this saves space.
func (w *layoutWriter) name(last *string, s string) {
	if s == *last {
		w.Uint8(0)
		return
	}
	*last = s
	w.Uvarint(uint64(len(s)) + 1)
	w.B = append(w.B, s...)
}

func (r *layoutReader) name(last *string) string {
	if n := r.Uvarint(); n > 0 {
		*last = string(r.Take(n - 1))
	}
	return *last
}

func (w *layoutWriter) strings(list []string) {
	w.Uvarint(uint64(len(list)))
	for _, s := range list {
		w.String(s)
	}
}

func (r *layoutReader) strings() []string {
	out := wire.Slice[string](r.Count(1))
	for i := range out {
		out[i] = r.String()
	}
	return out
}

func (w *layoutWriter) load(l *api.NodeLoad) {
	w.Bool(l != nil)
	if l == nil {
		return
	}
	for _, v := range []int64{l.CPU, l.CPUTotal, l.Memory, l.MemoryTotal, l.Disk, l.DiskTotal, int64(l.Uptime)} {
		w.Varint(v)
	}
	w.Float(l.Load1)
	w.Float(l.Load5)
}

func (r *layoutReader) load() *api.NodeLoad {
	if !r.Bool() {
		return nil
	}
	l := new(api.NodeLoad)
	for _, v := range []*int64{&l.CPU, &l.CPUTotal, &l.Memory, &l.MemoryTotal, &l.Disk, &l.DiskTotal,
		(*int64)(&l.Uptime)} {
		*v = r.Varint()
	}
	l.Load1, l.Load5 = r.Float(), r.Float()
	return l
}
