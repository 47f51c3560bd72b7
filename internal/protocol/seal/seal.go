// Package seal encrypts data that is stored in the replicated state or sent by gossip.
//
// It uses XChaCha20-Poly1305, whose nonces are long enough to be chosen at random for any number of messages. A
// ciphertext has the following layout:
//
//	key ID, 4 bytes | nonce, 24 bytes | encrypted data | authentication tag, 16 bytes
package seal

import (
	"bytes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
)

const (
	// KeySize is the length of a key in bytes.
	KeySize = chacha20poly1305.KeySize
	// Overhead is the number of bytes that Seal adds.
	Overhead = headerSize + chacha20poly1305.Overhead

	idSize     = 4
	headerSize = idSize + chacha20poly1305.NonceSizeX
)

// Errors returned by Key.Open.
var (
	ErrWrongKey = errors.New("the data was encrypted with a different key")
	ErrDamaged  = errors.New("the data is corrupt or was encrypted under a different name")
)

// Key is a symmetric key. It is safe for concurrent use.
type Key struct {
	raw  []byte
	id   []byte
	aead cipher.AEAD
}

// NewKey returns a random key.
func NewKey() *Key {
	raw := make([]byte, KeySize)
	rand.Read(raw)        // never fails
	k, _ := ParseKey(raw) // the length is correct
	return k
}

// ParseKey is the inverse of Key.Bytes.
func ParseKey(raw []byte) (*Key, error) {
	aead, err := chacha20poly1305.NewX(raw)
	if err != nil {
		return nil, fmt.Errorf("a key must be %d bytes long, got %d", KeySize, len(raw))
	}
	id := sha256.Sum256(append([]byte("cube key ID\x00"), raw...))
	return &Key{raw: bytes.Clone(raw), id: id[:idSize], aead: aead}, nil
}

// Bytes returns the secret key material.
func (k *Key) Bytes() []byte { return bytes.Clone(k.raw) }

// String returns only the key's ID, so that logging a key by mistake does not reveal it.
func (k *Key) String() string { return fmt.Sprintf("key %x", k.id) }

// Seal encrypts plaintext. The label identifies the data, such as "secret db@3". Open requires the same label, so an
// attacker can't substitute one ciphertext for another.
func (k *Key) Seal(label string, plaintext []byte) []byte {
	out := make([]byte, headerSize, len(plaintext)+Overhead)
	copy(out, k.id)
	rand.Read(out[idSize:]) // never fails
	return k.aead.Seal(out, out[idSize:], plaintext, []byte(label))
}

// Open decrypts the result of Seal. The error is ErrWrongKey or ErrDamaged.
func (k *Key) Open(label string, sealed []byte) ([]byte, error) {
	if len(sealed) < Overhead {
		return nil, ErrDamaged
	}
	if !bytes.HasPrefix(sealed, k.id) {
		return nil, ErrWrongKey
	}
	plaintext, err := k.aead.Open(nil, sealed[idSize:headerSize], sealed[headerSize:], []byte(label))
	if err != nil {
		return nil, ErrDamaged
	}
	return plaintext, nil
}
