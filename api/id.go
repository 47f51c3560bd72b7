package api

import (
	"hash/fnv"
	"strconv"
)

// ID identifies an allocation or an evaluation. Newer IDs are greater. The high 32 bits are the cluster's epoch, and
// the low 32 bits are a counter in the state. Restoring a snapshot starts a new epoch, so that IDs from the lost state
// are never reused. Zero is not a valid ID.
//
// Cube uses the number internally. Users see the text that IDText.Format returns.
type ID uint64

func MakeID(epoch, counter uint32) ID { return ID(epoch)<<32 | ID(counter) }

func (id ID) Epoch() uint32 { return uint32(id >> 32) }

// IDText converts between IDs and the 16 hexadecimal digits that users see. The first eight digits are a permutation of
// the counter that depends on the cluster ID. As a result, consecutive IDs differ in their leading digits, and a short
// prefix is usually unique. The last eight digits are the epoch. The zero value is for a cluster that has no ID yet.
type IDText struct{ key [4]uint32 }

// NewIDText returns the converter for a cluster. It only depends on the cluster ID, so all machines show the same text
// for an ID.
func NewIDText(clusterID string) IDText {
	var t IDText
	for i := range t.key {
		h := fnv.New32a()
		h.Write([]byte{byte(i)})
		h.Write([]byte(clusterID))
		t.key[i] = mix32(h.Sum32())
	}
	return t
}

func (t IDText) Format(id ID) string {
	const digits = "0123456789abcdef"
	v := uint64(t.scramble(uint32(id)))<<32 | uint64(id.Epoch())
	var b [16]byte
	for i := 15; i >= 0; i-- {
		b[i] = digits[v&15]
		v >>= 4
	}
	return string(b[:])
}

// Parse parses the 16 digits of an ID. ok is false for any other text. Parse does not accept prefixes, which only the
// state can resolve.
func (t IDText) Parse(s string) (id ID, ok bool) {
	if len(s) != 16 {
		return 0, false
	}
	v, err := strconv.ParseUint(s, 16, 64)
	if err != nil {
		return 0, false
	}
	return MakeID(uint32(v), t.unscramble(uint32(v>>32))), true
}

// scramble is a balanced Feistel network with four rounds on 2 x 16 bits. It is a permutation for any round function.
func (t IDText) scramble(v uint32) uint32 {
	l, r := uint16(v>>16), uint16(v)
	for _, k := range t.key {
		l, r = r, l^uint16(mix32(uint32(r)^k))
	}
	return uint32(l)<<16 | uint32(r)
}

func (t IDText) unscramble(v uint32) uint32 {
	l, r := uint16(v>>16), uint16(v)
	for i := len(t.key) - 1; i >= 0; i-- {
		l, r = r^uint16(mix32(uint32(l)^t.key[i])), l
	}
	return uint32(l)<<16 | uint32(r)
}

// mix32 is the finalizer of MurmurHash3 (Austin Appleby, public domain). Every input bit affects every output bit.
func mix32(h uint32) uint32 {
	h ^= h >> 16
	h *= 0x85ebca6b
	h ^= h >> 13
	h *= 0xc2b2ae35
	return h ^ h>>16
}
