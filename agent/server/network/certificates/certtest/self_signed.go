// Package certtest creates certificates for tests.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"cube/api"
)

// SelfSigned returns a new certificate and its key. The certificate has a total lifetime of 90 days and expires after
// the given duration.
func SelfSigned(t testing.TB, remaining time.Duration, hosts ...string) api.CertificateRequest {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(remaining)
	template := &x509.Certificate{DNSNames: hosts, NotBefore: end.Add(-90 * 24 * time.Hour), NotAfter: end}
	chain, chainErr := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(chainErr, keyErr); err != nil {
		t.Fatal(err)
	}
	return api.CertificateRequest{
		Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain})),
		Key:   string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
	}
}
