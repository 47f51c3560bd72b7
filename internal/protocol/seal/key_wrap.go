package seal

import (
	"crypto/ecdsa"
	"crypto/hpke"
	"fmt"
)

const wrapLabel = "cube cluster key"

// Wrap encrypts k so that only the owner of the public key can read it, using HPKE (RFC 9180).
func (k *Key) Wrap(recipient *ecdsa.PublicKey) ([]byte, error) {
	point, err := recipient.ECDH()
	if err != nil {
		return nil, err
	}
	public, err := hpke.NewDHKEMPublicKey(point)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(wrapLabel), k.raw)
}

// Unwrap is the inverse of Key.Wrap.
func Unwrap(wrapped []byte, recipient *ecdsa.PrivateKey) (*Key, error) {
	scalar, err := recipient.ECDH()
	if err != nil {
		return nil, err
	}
	private, err := hpke.NewDHKEMPrivateKey(scalar)
	if err != nil {
		return nil, err
	}
	raw, err := hpke.Open(private, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(wrapLabel), wrapped)
	if err != nil {
		return nil, fmt.Errorf("failed to decrypt the cluster key: %w", err)
	}
	return ParseKey(raw)
}
