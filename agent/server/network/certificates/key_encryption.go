package certificates

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"cube/fsm"
	"cube/internal/protocol/seal"
)

// The labels bind each encrypted key to its row.
const (
	accountLabel = "acme account"
	trialLabel   = "acme trial"
	hostLabel    = "acme host "
	customLabel  = "certificate "
)

func encodeKey(private any) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func newSealedKey(clusterKey *seal.Key, label string) ([]byte, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	text, err := encodeKey(private)
	return clusterKey.Seal(label, text), err
}

// openKey decrypts the result of newSealedKey.
func openKey(clusterKey *seal.Key, label string, sealed []byte) (*ecdsa.PrivateKey, error) {
	text, err := clusterKey.Open(label, sealed)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if private, ok := parsed.(*ecdsa.PrivateKey); ok {
			return private, nil
		}
	}
	return nil, seal.ErrDamaged
}

// canDecrypt reports whether a key can be decrypted. Decryption fails after a restore without the recovery key.
func canDecrypt(clusterKey *seal.Key, label string, sealed []byte) bool {
	_, err := clusterKey.Open(label, sealed)
	return err == nil
}

// Damaged lists the certificates whose keys were modified or swapped. Keys that were lost in a restore are not
// included.
func Damaged(snapshot *fsm.Snapshot, clusterKey *seal.Key) (names []string) {
	check := func(label, name string, pair *fsm.KeyPair) {
		if _, err := clusterKey.Open(label+name, pair.SealedKey); errors.Is(err, seal.ErrDamaged) {
			names = append(names, fmt.Sprintf("certificate %q", name))
		}
	}
	for c := range snapshot.CustomCertificates() {
		check(customLabel, c.Name, &c.KeyPair)
	}
	for h := range snapshot.ACMEHosts() {
		if h.Current != nil {
			check(hostLabel, h.Host, h.Current)
		}
	}
	return names
}
