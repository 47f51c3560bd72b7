package seal

import (
	"bytes"
	"errors"
	"testing"
)

func TestSealDeterministic(t *testing.T) {
	k := NewKey()
	sealed := k.SealDeterministic("ab", []byte("c"))
	if !bytes.Equal(sealed, k.SealDeterministic("ab", []byte("c"))) {
		t.Error("the same input gave different ciphertexts")
	}
	if got, err := k.Open("ab", sealed); err != nil || string(got) != "c" {
		t.Errorf("Open = %q, %v", got, err)
	}
	if _, err := k.Open("other", sealed); !errors.Is(err, ErrDamaged) {
		t.Errorf("Open with another label: %v", err)
	}
	for name, other := range map[string][]byte{
		"value":    k.SealDeterministic("ab", []byte("d")),
		"label":    k.SealDeterministic("ax", []byte("c")),
		"boundary": k.SealDeterministic("a", []byte("bc")),
		"key":      NewKey().SealDeterministic("ab", []byte("c")),
	} {
		if bytes.Equal(sealed[idSize:headerSize], other[idSize:headerSize]) {
			t.Errorf("a different %s gave the same nonce", name)
		}
	}
}
