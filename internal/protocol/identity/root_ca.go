package identity

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"time"

	"cube/internal/model"
	"cube/internal/protocol/seal"
)

const (
	// maxRoots limits the length of model.Trust.Chain, which is sent in every handshake. A machine that has missed more
	// root CA rotations than this must be readmitted to the cluster.
	maxRoots     = 10
	rootKeyLabel = "root key"
)

// Root is the cluster's certificate authority. It is safe for concurrent use.
type Root struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	chain       [][]byte
}

// OpenRoot decrypts the root CA in t. The error wraps seal.ErrWrongKey if t belongs to another cluster.
func OpenRoot(t *model.Trust, clusterKey *seal.Key) (*Root, error) {
	der, err := clusterKey.Open(rootKeyLabel, t.RootKey)
	if err != nil {
		return nil, fmt.Errorf("failed to decrypt the root key: %w", err)
	}
	r := &Root{chain: t.Chain}
	r.key, err = x509.ParseECPrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("invalid root key: %w", err)
	}
	r.certificate, err = x509.ParseCertificate(t.Root)
	if err != nil {
		return nil, fmt.Errorf("invalid root certificate: %w", err)
	}
	return r, nil
}

// WithNewRoot returns the next version of t, with a new root CA. If t already has a root CA, the old CA signs the new
// CA's certificate.
func WithNewRoot(t model.Trust, clusterKey *seal.Key, now time.Time) (model.Trust, error) {
	key, err := newKey()
	if err != nil {
		return t, err
	}
	// Root certificates never expire (RFC 5280, section 4.1.2.5). Otherwise, a long outage or a wrong clock could lock
	// out every member at once.
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Cube root " + rand.Text()[:8]},
		NotBefore: time.Unix(0, 0).Add(-backdate), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
	}
	self, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return t, err
	}
	link := self
	if t.Root != nil {
		old, err := OpenRoot(&t, clusterKey)
		if err != nil {
			return t, err
		}
		link, err = x509.CreateCertificate(rand.Reader, template, old.certificate, key.Public(), old.key)
		if err != nil {
			return t, err
		}
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return t, err
	}
	t.Version++
	t.Root = self
	t.Chain = append([][]byte{link}, t.Chain[:min(len(t.Chain), maxRoots-1)]...)
	t.RootKey = clusterKey.Seal(rootKeyLabel, der)
	t.RootCreated = now
	return t, nil
}

// Pin returns a hash of the root CA's public key, which is all that is needed to verify the cluster's certificates.
func (r *Root) Pin() string { return pinOf(r.certificate) }

// Issue signs a certificate for the given public key and returns the certificate, followed by the root CA's chain. The
// IP addresses are only needed by third-party tools that connect to a server.
func (r *Root) Issue(s Subject, publicKey []byte, now time.Time, addresses ...net.IP) ([][]byte, error) {
	key, err := ParsePublicKey(publicKey)
	if err != nil {
		return nil, err
	}
	template := s.template(now)
	template.IPAddresses = addresses
	leaf, err := x509.CreateCertificate(rand.Reader, template, r.certificate, key, r.key)
	if err != nil {
		return nil, fmt.Errorf("failed to sign a certificate: %w", err)
	}
	return append([][]byte{leaf}, r.chain...), nil
}

// Signed reports whether p's certificate was signed by this root CA or by one of its predecessors.
func (r *Root) Signed(p Peer) bool {
	if p.chain[0].CheckSignatureFrom(r.certificate) == nil {
		return true
	}
	for _, der := range r.chain[min(1, len(r.chain)):] {
		if old, err := x509.ParseCertificate(der); err == nil && p.chain[0].CheckSignatureFrom(old) == nil {
			return true
		}
	}
	return false
}
