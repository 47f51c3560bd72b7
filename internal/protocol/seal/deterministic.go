package seal

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
)

// SealDeterministic is like Seal, but the same label and plaintext always produce the same ciphertext. This lets code
// that has no key tell whether a value has changed. Equal values with different labels can't be linked, and guesses
// can't be tested without the key.
//
// The nonce is a keyed hash of the label and plaintext, as in the SIV construction (Rogaway and Shrimpton, 2006).
func (k *Key) SealDeterministic(label string, plaintext []byte) []byte {
	derive := hmac.New(sha256.New, k.raw)
	derive.Write([]byte("cube nonce key"))
	mac := hmac.New(sha256.New, derive.Sum(nil))
	mac.Write(binary.AppendUvarint(nil, uint64(len(label))))
	mac.Write([]byte(label))
	mac.Write(plaintext)
	out := make([]byte, headerSize, len(plaintext)+Overhead)
	copy(out, k.id)
	copy(out[idSize:], mac.Sum(nil))
	return k.aead.Seal(out, out[idSize:], plaintext, []byte(label))
}
