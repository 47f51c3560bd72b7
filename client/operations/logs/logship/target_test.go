package logship

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"testing"
	"time"
)

func TestTargetEqual(t *testing.T) {
	credentials := writeFile(t, "Authorization: Bearer token")
	_, roots := selfSigned(t)
	targets := func() []*Target {
		target := func(to, credentialsFile string, roots *x509.CertPool) *Target {
			target, err := NewTarget(to, credentialsFile, roots)
			if err != nil {
				t.Fatal(err)
			}
			return target
		}
		return []*Target{nil, target("loki+https://a", "", nil), target("loki+https://b", "", nil),
			target("loki+https://a", credentials, nil), target("loki+https://a", "", roots.Clone())}
	}
	for i, a := range targets() {
		for j, b := range targets() {
			if got := a.Equal(b); got != (i == j) {
				t.Errorf("targets %d and %d: Equal = %v", i, j, got)
			}
		}
	}
}

// selfSigned returns a PEM file with a certificate for 127.0.0.1 and its key, and a pool that trusts the certificate.
func selfSigned(t *testing.T) (string, *x509.CertPool) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "logs"}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return writeFile(t, string(text)), roots
}
