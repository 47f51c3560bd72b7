package wire

import (
	"math"
	"slices"
	"testing"
)

func TestRoundTrip(t *testing.T) {
	var w Writer
	for _, n := range []uint64{0, 1, 127, 128, math.MaxUint32, math.MaxUint64} {
		w.Uvarint(n)
		w.Varint(int64(n))
		w.Uint32(uint32(n))
		w.Uint16(uint16(n))
		w.Uint8(uint8(n))
		w.Float(float64(n))
		w.Bool(n > 1)
	}
	w.String("web")
	w.Bytes(nil)
	r := Reader{B: w.B}
	for _, n := range []uint64{0, 1, 127, 128, math.MaxUint32, math.MaxUint64} {
		if r.Uvarint() != n || r.Varint() != int64(n) || r.Uint32() != uint32(n) || r.Uint16() != uint16(n) ||
			r.Uint8() != uint8(n) || r.Float() != float64(n) || r.Bool() != (n > 1) {
			t.Errorf("%d does not come back", n)
		}
	}
	if s, b := r.String(), r.Bytes(); s != "web" || b != nil || r.Err != nil || len(r.B) > 0 {
		t.Errorf("read %q, %v, %v; %d bytes are left", s, b, r.Err, len(r.B))
	}
}

// TestBadInput reads beyond the end of the data. The first error must be kept, and all later values must be zero.
func TestBadInput(t *testing.T) {
	long := slices.Repeat([]byte{0xff}, 11)
	for name, read := range map[string]func(*Reader) bool{
		"a short number":          func(r *Reader) bool { r.B = r.B[:1]; return r.Uvarint() == 0 },
		"a number over 64 bits":   func(r *Reader) bool { return r.Varint() == 0 },
		"a number over 32 bits":   func(r *Reader) bool { r.B = append(r.B[:5:5], 1); return r.Uvarint32() == 0 },
		"a bool that is 255":      func(r *Reader) bool { return !r.Bool() },
		"text longer than input":  func(r *Reader) bool { r.B = []byte{9, 'a'}; return r.String() == "" },
		"more elements than fit":  func(r *Reader) bool { r.B = []byte{4, 1, 2, 3}; return r.Count(1) == 0 },
		"large elements in a few": func(r *Reader) bool { r.B = []byte{2, 1, 2, 3}; return r.Count(2) == 0 },
	} {
		r := Reader{B: long}
		if !read(&r) || r.Err == nil || r.Uint32() != 0 || r.Bytes() != nil {
			t.Errorf("%s: %v", name, r.Err)
		}
	}
}
