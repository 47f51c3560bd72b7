package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"cube/api"
)

// ErrUnknownRoot means that a certificate was not signed by the expected root CA or by one of its successors.
var ErrUnknownRoot = errors.New("the certificate was not signed by this cluster")

// Peer is the other end of a TLS connection. The handshake only proves that the peer owns PublicKey. Everything else is
// untrusted until it has been checked with VerifyServer or against the list of members.
type Peer struct {
	Subject
	PublicKey []byte
	Expires   time.Time
	chain     []*x509.Certificate // never empty
}

func newPeer(chain []*x509.Certificate) (Peer, error) {
	if len(chain) == 0 || len(chain) > 1+maxRoots {
		return Peer{}, fmt.Errorf("the peer must send between 1 and %d certificates, got %d", 1+maxRoots, len(chain))
	}
	leaf := chain[0]
	return Peer{subjectOf(leaf), leaf.RawSubjectPublicKeyInfo, leaf.NotAfter, chain}, nil
}

// RootPin returns the pin of the root CA that signed the peer's certificate, or "" if the certificate is self-signed.
func (p Peer) RootPin() string {
	if len(p.chain) < 2 {
		return ""
	}
	return pinOf(p.chain[1])
}

// VerifyServer checks that the peer is a server in the cluster identified by pin, which may refer to the current root
// CA or a previous one. It accepts certificates that aren't valid yet, because machines without a real-time clock boot
// with the date set to 1970. It also tolerates a local clock that is up to three days fast, because servers renew their
// certificates halfway through Lifetime.
func (p Peer) VerifyServer(pin string, now time.Time) error {
	root := slices.IndexFunc(p.chain, func(c *x509.Certificate) bool { return pinOf(c) == pin })
	if root < 1 {
		return ErrUnknownRoot
	}
	for i := range root {
		// This also checks that the signer is a CA, so a member can't use its own certificate to sign another.
		if p.chain[i].CheckSignatureFrom(p.chain[i+1]) != nil {
			return ErrUnknownRoot
		}
	}
	if p.Role != api.RoleServer {
		return errors.New("the certificate is not a server certificate")
	}
	if now.After(p.Expires) {
		// Without the time of day, retries fail with the same text and are logged once.
		return fmt.Errorf("this machine's clock is probably ahead: it says %s, and the server's certificate expired at %s. Set this clock, or the server's if this one is right",
			now.UTC().Format(time.DateOnly), p.Expires.UTC().Format(time.RFC3339))
	}
	return nil
}

// ClientTLS returns a configuration for HTTPS requests to a server of the cluster with the given root CA pin. If the CA
// has since been rotated, the optional callback receives the new pin, which the caller should use from then on.
func ClientTLS(pin string, rotated func(newPin string)) *tls.Config {
	c := baseTLS(ProtocolHTTP)
	c.VerifyConnection = func(state tls.ConnectionState) error {
		p, err := newPeer(state.PeerCertificates)
		if err == nil {
			err = p.VerifyServer(pin, time.Now())
		}
		if err != nil {
			return fmt.Errorf("failed to verify the server: %w", err)
		}
		if rotated != nil && p.RootPin() != pin {
			rotated(p.RootPin())
		}
		return nil
	}
	return c
}
