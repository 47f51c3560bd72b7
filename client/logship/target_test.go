package logship

import (
	"crypto/x509"
	"testing"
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
