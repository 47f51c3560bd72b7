package seal

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// TaskToken returns the secret of an allocation's token. It has the allocation's ID and the token's index in 8 bytes
// each, big-endian, followed by a keyed hash. The cluster key can't be rotated, so the hash also covers salt, which is
// a secret that can be.
func (k *Key) TaskToken(allocation, index uint64, salt []byte) (secret [32]byte) {
	mac := hmac.New(sha256.New, k.raw)
	fmt.Fprintf(mac, "task token %d %d %x", allocation, index, salt)
	binary.BigEndian.PutUint64(secret[:], allocation)
	binary.BigEndian.PutUint64(secret[8:], index)
	copy(secret[16:], mac.Sum(nil))
	return secret
}
