// Package identity authenticates connections between machines. It issues and verifies certificates, stores an agent's
// credentials, and implements the codes and invitations that new machines use to join. See DESIGN.md for the rationale.
package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

const (
	// Lifetime is how long a member's certificate is valid.
	Lifetime = 7 * 24 * time.Hour
	// backdate allows for clock skew when third-party tools such as curl verify a certificate.
	backdate = time.Hour
	// ServerName is the DNS name included in every server's certificate.
	ServerName = "server.cube"

	hashBytes = 16 // length of pins and server IDs
)

// textEncoding is Crockford's Base32, which omits letters that are easy to misread.
var textEncoding = base32.NewEncoding("0123456789abcdefghjkmnpqrstvwxyz").WithPadding(base32.NoPadding)

// Subject is the identity encoded in a certificate.
type Subject struct {
	Cluster string
	Role    api.Role
	ID      string
	Name    string
	Version uint64 // model.Trust.Version at the time of issue
}

// template returns an unsigned certificate with the SPIFFE ID spiffe://CLUSTER.cube/ROLE/ID.
func (s Subject) template(now time.Time) *x509.Certificate {
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: s.Name, SerialNumber: strconv.FormatUint(s.Version, 10)},
		URIs:    []*url.URL{{Scheme: "spiffe", Host: s.Cluster + ".cube", Path: "/" + string(s.Role) + "/" + s.ID}},

		NotBefore: now.Add(-backdate), NotAfter: now.Add(Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	if s.Role == api.RoleServer {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		c.DNSNames = []string{ServerName, "localhost"}
	}
	return c
}

// subjectOf is the inverse of Subject.template. Missing fields are left empty.
func subjectOf(c *x509.Certificate) Subject {
	const maxField = 128
	s := Subject{Name: brief.Text(c.Subject.CommonName, maxField)}
	s.Version, _ = strconv.ParseUint(c.Subject.SerialNumber, 10, 64)
	if len(c.URIs) == 1 && len(c.URIs[0].String()) <= maxField {
		role, id, _ := strings.Cut(strings.TrimPrefix(c.URIs[0].EscapedPath(), "/"), "/")
		s.Cluster = strings.TrimSuffix(c.URIs[0].Host, ".cube")
		s.Role, s.ID = api.Role(role), id
	}
	return s
}

// ServerID returns the ID of the server that has the given public key. Because the ID is a hash of the key, the Raft
// configuration alone is enough for servers to recognize each other.
func ServerID(publicKey []byte) string {
	sum := sha256.Sum256(publicKey)
	return hex.EncodeToString(sum[:hashBytes])
}

// pinOf returns a hash of the certificate's public key.
func pinOf(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return textEncoding.EncodeToString(sum[:hashBytes])
}

func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// ParsePublicKey parses a member's public key, which must be an ECDSA P-256 key in PKIX form.
func ParsePublicKey(der []byte) (*ecdsa.PublicKey, error) {
	parsed, err := x509.ParsePKIXPublicKey(der)
	if key, ok := parsed.(*ecdsa.PublicKey); err == nil && ok && key.Curve == elliptic.P256() {
		return key, nil
	}
	return nil, errors.New("the public key must be an ECDSA P-256 key")
}
