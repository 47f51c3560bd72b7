package model

import (
	"hash/fnv"
	"strconv"

	"cube/api"
)

// IDText converts IDs to and from their user-facing form of 16 hex digits. The first eight digits are the counter,
// scrambled with a key derived from the cluster ID. Scrambling gives consecutive IDs different leading digits, so a
// short prefix is usually unique. The last eight digits are the epoch. The zero value is used until the cluster has an
// ID.
type IDText struct{ key [4]uint32 }

// NewIDText returns the IDText for the given cluster. The encoding depends only on clusterID, so IDs are formatted
// identically on every machine.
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

func (t IDText) Format(id api.ID) string {
	const digits = "0123456789abcdef"
	v := uint64(t.scramble(uint32(id)))<<32 | uint64(id.Epoch())
	var b [16]byte
	for i := 15; i >= 0; i-- {
		b[i] = digits[v&15]
		v >>= 4
	}
	return string(b[:])
}

// Parse parses a full 16-digit ID. ok is false for any other input, including ID prefixes, which only the state store
// can resolve.
func (t IDText) Parse(s string) (id api.ID, ok bool) {
	if len(s) != 16 {
		return 0, false
	}
	v, err := strconv.ParseUint(s, 16, 64)
	if err != nil {
		return 0, false
	}
	return api.MakeID(uint32(v), t.unscramble(uint32(v>>32))), true
}

// scramble applies a four-round balanced Feistel network to the two 16-bit halves of v. This yields a permutation
// regardless of the round function.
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

// mix32 is the MurmurHash3 finalizer (Austin Appleby, public domain). Every input bit affects every output bit.
func mix32(h uint32) uint32 {
	h ^= h >> 16
	h *= 0x85ebca6b
	h ^= h >> 13
	h *= 0xc2b2ae35
	return h ^ h>>16
}
