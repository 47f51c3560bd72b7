package seal

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// TaskToken returns the secret of an allocation's token: its ID in 8 bytes, big-endian, and then a keyed hash. The
// cluster key can't be changed, so the hash also covers salt, which is a secret that can.
func (k *Key) TaskToken(allocation uint64, salt []byte) (secret [32]byte) {
	mac := hmac.New(sha256.New, k.raw)
	fmt.Fprintf(mac, "task token %d %x", allocation, salt)
	binary.BigEndian.PutUint64(secret[:], allocation)
	copy(secret[8:], mac.Sum(nil))
	return secret
}
