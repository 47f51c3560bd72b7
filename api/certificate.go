package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"cube/api/reason"
)

// Certificates is the API for the certificates that edge nodes serve. Names include the namespace, as in
// "shop:wildcard". No method returns a private key.
type Certificates interface {
	ListCertificates(ctx context.Context, q Query) ([]*Certificate, ReadMeta, error)
	SetCertificate(ctx context.Context, name string, r CertificateRequest, w WriteMeta) (*Certificate, error)
	DeleteCertificate(ctx context.Context, name string, w WriteMeta) error
	RenewCertificate(ctx context.Context, host string, w WriteMeta) error
}

// EdgePermission is the body of POST /v1/nodes/ID/edge.
type EdgePermission struct {
	Allowed bool
	Mode    EdgeMode `json:",omitempty"` // if set, the node also switches to this mode, and must be connected
}

// CertificateInfo summarizes an X.509 certificate.
type CertificateInfo struct {
	Hosts     []string // in lower case
	Issuer    string
	NotBefore time.Time
	NotAfter  time.Time
}

// Covers reports whether the certificate is valid for every name that a route's host matches.
func (c *CertificateInfo) Covers(host string) bool {
	_, parent, _ := strings.Cut(host, ".")
	return slices.Contains(c.Hosts, host) || slices.Contains(c.Hosts, "*."+parent)
}

// Lifetime returns the length of the validity period.
func (c *CertificateInfo) Lifetime() time.Duration { return c.NotAfter.Sub(c.NotBefore) }

// CertificateSecrets names the secrets that a certificate is loaded from. The secrets must be in the certificate's
// namespace.
type CertificateSecrets struct {
	ChainSecret string `json:",omitempty"`
	KeySecret   string `json:",omitempty"`
}

// CertificateRequest contains either a chain and its key in PEM format, or the names of two secrets that hold them.
type CertificateRequest struct {
	Chain string `json:",omitempty"` // PEM
	Key   string `json:",omitempty"` // PEM
	CertificateSecrets
}

// Certificate describes a custom (user-provided) certificate.
type Certificate struct {
	Name string
	CertificateInfo
	CertificateSecrets
	SetAt   time.Time
	SetBy   string
	UsedBy  []string `json:",omitempty"` // hosts that use the certificate
	Problem string   `json:",omitempty"`
}

// CertificateStatus describes the certificate of a route's host.
type CertificateStatus struct {
	Name     string    `json:",omitempty"` // "" for an automatic certificate
	Issuer   string    `json:",omitempty"`
	NotAfter time.Time `json:",omitzero"` // zero if there is no certificate to serve
	RenewAt  time.Time `json:",omitzero"`

	// Code and Message explain why the certificate is missing or needs attention. They are empty if there is no
	// problem.
	Code        reason.Code `json:",omitempty"`
	Message     string      `json:",omitempty"`
	Since       time.Time   `json:",omitzero"` // when Cube started trying to obtain or renew the certificate
	NextAttempt time.Time   `json:",omitzero"`
}

// CheckCertificateName validates the name of a certificate and returns it without a "default:" prefix.
func CheckCertificateName(name string) (string, error) {
	namespace, rest := SplitName(name)
	if err := CheckRootNamespace(namespace); err != nil {
		return "", err
	}
	if err := CheckName(rest); err != nil {
		return "", Errorf(CodeInvalid, "certificate name %.80q %w", rest, err)
	}
	if rest == routeTLSAuto || rest == RouteTLSOff {
		return "", Errorf(CodeInvalid, "the name %q is reserved: choose another one", rest)
	}
	return QualifiedName(namespace, rest), nil
}
