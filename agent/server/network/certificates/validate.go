package certificates

import (
	"bytes"
	"cmp"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// RSA keys below this range are insecure. Keys above it would let one namespace exhaust the edges' CPU with handshakes.
const minRSABits, maxRSABits = 2048, 4096

// parseChain returns the first certificate, and the chain with all other content removed. Many files hold the private
// key too, which must not be stored with the chain.
func parseChain(text []byte) (leaf *x509.Certificate, chain []byte, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, nil, errors.New("the chain contains an invalid certificate")
		}
		leaf = cmp.Or(leaf, c)
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes})...)
	}
	if leaf == nil {
		return nil, nil, errors.New("no certificate found: expected PEM data with a BEGIN CERTIFICATE line")
	}
	return leaf, chain, nil
}

// sealPair validates a chain and its key, and encrypts the key. Errors never quote the input, which may be a secret.
func sealPair(clusterKey *seal.Key, label string, chain, key []byte, now time.Time) (*fsm.KeyPair, error) {
	begin := []byte("BEGIN CERTIFICATE-")
	chainIsKey := bytes.Contains(chain, []byte("PRIVATE KEY-")) && !bytes.Contains(chain, begin)
	if chainIsKey && bytes.Contains(key, begin) {
		return nil, errors.New("the certificate and the private key are swapped")
	}
	leaf, chain, err := parseChain(chain)
	if err != nil {
		return nil, err
	}
	if err := checkLeaf(leaf, now); err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, keyError(key)
	}
	key, err = encodeKey(pair.PrivateKey)
	if err != nil {
		return nil, err
	}
	info := api.CertificateInfo{NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
		Issuer: brief.Text(cmp.Or(strings.Join(leaf.Issuer.Organization, ", "), leaf.Issuer.CommonName), 64)}
	for _, name := range leaf.DNSNames {
		info.Hosts = append(info.Hosts, strings.ToLower(name))
	}
	// Deterministic encryption lets the state machine recognize a retried request.
	return &fsm.KeyPair{CertificateInfo: info, Chain: chain, SealedKey: clusterKey.SealDeterministic(label, key)}, nil
}

// keyError explains why a key doesn't make a pair with its certificate.
func keyError(key []byte) error {
	switch {
	case !bytes.Contains(key, []byte("PRIVATE KEY-----")):
		return errors.New("no private key found: expected PEM data with a BEGIN PRIVATE KEY line")
	case bytes.Contains(key, []byte("ENCRYPTED")):
		return errors.New("the private key has a passphrase. To remove the passphrase, use 'openssl pkey'")
	}
	return errors.New("the private key does not match the certificate")
}

func checkLeaf(leaf *x509.Certificate, now time.Time) error {
	const clockSkew, layout = 5 * time.Minute, "2006-01-02 15:04 UTC"
	public, isRSA := leaf.PublicKey.(*rsa.PublicKey)
	switch {
	case len(leaf.DNSNames) == 0:
		return errors.New("the first certificate in the chain has no DNS names (subjectAltName)")
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate expired on %s", leaf.NotAfter.Format(layout))
	case now.Add(clockSkew).Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is not valid until %s", leaf.NotBefore.Format(layout))
	case isRSA && (public.N.BitLen() < minRSABits || public.N.BitLen() > maxRSABits):
		return fmt.Errorf("RSA keys must be %d to %d bits long, got %d", minRSABits, maxRSABits, public.N.BitLen())
	}
	return nil
}
