package seal

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"testing"
)

func TestSeal(t *testing.T) {
	key, plain := NewKey(), []byte("correct horse")
	sealed := key.Seal("a", plain)
	if got, err := key.Open("a", sealed); err != nil || !bytes.Equal(got, plain) || len(sealed) != len(plain)+Overhead {
		t.Fatalf("got %q, %v", got, err)
	}
	if bytes.Contains(sealed, plain) || bytes.Equal(sealed, key.Seal("a", plain)) {
		t.Error("the ciphertext reveals the plaintext")
	}
	if _, err := key.Open("b", sealed); err != ErrDamaged {
		t.Errorf("wrong label: %v", err)
	}
	if _, err := NewKey().Open("a", sealed); err != ErrWrongKey {
		t.Errorf("wrong key: %v", err)
	}
	for i := range sealed {
		changed := bytes.Clone(sealed)
		changed[i] ^= 1
		for _, bad := range [][]byte{changed, sealed[:i]} {
			if _, err := key.Open("a", bad); err == nil {
				t.Errorf("opened a ciphertext that was changed or cut at byte %d", i)
			}
		}
	}
}

func TestWrap(t *testing.T) {
	key := NewKey()
	owner, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	other, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	wrapped, err := key.Wrap(&owner.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Unwrap(wrapped, owner); err != nil || !bytes.Equal(got.Bytes(), key.Bytes()) {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := Unwrap(wrapped, other); err == nil {
		t.Error("another server unwrapped the key")
	}
}
