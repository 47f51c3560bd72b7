// Package wire encodes and decodes fixed-width little-endian numbers, varints and length-prefixed strings. It is used
// for the Raft log, snapshots and RPCs between agents. It avoids reflection, which would add about a microsecond per
// record.
package wire

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Writer appends encoded values to B.
type Writer struct{ B []byte }

func (w *Writer) Uint8(v uint8)    { w.B = append(w.B, v) }
func (w *Writer) Uint16(v uint16)  { w.B = binary.LittleEndian.AppendUint16(w.B, v) }
func (w *Writer) Uint32(v uint32)  { w.B = binary.LittleEndian.AppendUint32(w.B, v) }
func (w *Writer) Float(v float64)  { w.B = binary.LittleEndian.AppendUint64(w.B, math.Float64bits(v)) }
func (w *Writer) Uvarint(v uint64) { w.B = binary.AppendUvarint(w.B, v) }
func (w *Writer) Varint(v int64)   { w.B = binary.AppendVarint(w.B, v) }
func (w *Writer) String(s string)  { w.Uvarint(uint64(len(s))); w.B = append(w.B, s...) }
func (w *Writer) Bytes(p []byte)   { w.Uvarint(uint64(len(p))); w.B = append(w.B, p...) }

func (w *Writer) Bool(v bool) {
	if v {
		w.Uint8(1)
	} else {
		w.Uint8(0)
	}
}

// Reader decodes values from the front of B. On invalid or truncated input, it sets Err and empties B. Subsequent reads
// return zero values, so callers only need to check Err once at the end.
type Reader struct {
	B   []byte
	Err error
}

// Fail sets Err, unless it is already set.
func (r *Reader) Fail(format string, args ...any) {
	if r.Err == nil {
		r.Err = fmt.Errorf(format, args...)
		r.B = nil
	}
}

// Take returns the next n bytes, without copying them.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.B)) {
		r.Fail("unexpected end of data")
		return nil
	}
	p := r.B[:n:n]
	r.B = r.B[n:]
	return p
}

func (r *Reader) Uint8() uint8 {
	if p := r.Take(1); p != nil {
		return p[0]
	}
	return 0
}

func (r *Reader) Bool() bool {
	v := r.Uint8()
	if v > 1 {
		r.Fail("invalid boolean %d", v)
	}
	return v == 1
}

func (r *Reader) Uint16() uint16 {
	if p := r.Take(2); p != nil {
		return binary.LittleEndian.Uint16(p)
	}
	return 0
}

func (r *Reader) Uint32() uint32 {
	if p := r.Take(4); p != nil {
		return binary.LittleEndian.Uint32(p)
	}
	return 0
}

func (r *Reader) Float() float64 {
	if p := r.Take(8); p != nil {
		return math.Float64frombits(binary.LittleEndian.Uint64(p))
	}
	return 0
}

func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.B)
	if n <= 0 {
		r.Fail("invalid varint")
		return 0
	}
	r.B = r.B[n:]
	return v
}

func (r *Reader) Varint() int64 {
	v := r.Uvarint()
	return int64(v>>1) ^ -int64(v&1) // same encoding as binary.Varint
}

// Uvarint16 reads a varint that must fit into 16 bits.
func (r *Reader) Uvarint16() uint16 { return uint16(r.atMost(math.MaxUint16)) }

// Uvarint32 reads a varint that must fit into 32 bits.
func (r *Reader) Uvarint32() uint32 { return uint32(r.atMost(math.MaxUint32)) }

func (r *Reader) atMost(limit uint64) uint64 {
	v := r.Uvarint()
	if v > limit {
		r.Fail("value %d exceeds the limit of %d", v, limit)
		return 0
	}
	return v
}

// Count reads the number of elements in a list. The size argument is the minimum length of an element in bytes. Count
// fails if B is too short to hold that many elements, which prevents corrupt data from causing huge allocations.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.B)/size) {
		r.Fail("element count %d is too large for the remaining %d bytes", n, len(r.B))
		return 0
	}
	return int(n)
}

// Bytes reads a length-prefixed byte slice, which aliases B. It returns nil if the length is 0.
func (r *Reader) Bytes() []byte {
	if n := r.Uvarint(); n > 0 {
		return r.Take(n)
	}
	return nil
}

func (r *Reader) String() string { return string(r.Bytes()) }

// Slice is like make, but returns nil if n is 0, so that nil slices survive a round trip.
func Slice[T any](n int) []T {
	if n == 0 {
		return nil
	}
	return make([]T, n)
}
