package certificates

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// SecretReader returns the current value of a secret.
type SecretReader func(name string) ([]byte, error)

// NewCustom validates a request and returns the row to store. Errors are meant for the user.
func NewCustom(name string, r api.CertificateRequest, read SecretReader, clusterKey *seal.Key,
	now time.Time) (*fsm.CustomCertificate, error) {
	chain, key := []byte(r.Chain), []byte(r.Key)
	if r.CertificateSecrets != (api.CertificateSecrets{}) {
		hasInline := r.Chain != "" || r.Key != ""
		hasBothSecrets := r.ChainSecret != "" && r.KeySecret != ""
		if hasInline || !hasBothSecrets {
			return nil, errors.New("specify either a chain and a key, or the two secrets that contain them")
		}
		var err error
		chain, err = read.inNamespace(api.NamespaceOf(name), r.ChainSecret)
		if err != nil {
			return nil, err
		}
		key, err = read.inNamespace(api.NamespaceOf(name), r.KeySecret)
		if err != nil {
			return nil, err
		}
	}
	if max(len(chain), len(key)) > api.MaxSecretSize {
		return nil, fmt.Errorf("the chain and the key must not exceed %d KiB each", api.MaxSecretSize>>10)
	}
	pair, err := sealPair(clusterKey, customLabel+name, chain, key, now)
	if err != nil {
		return nil, err
	}
	return &fsm.CustomCertificate{Name: name, KeyPair: *pair, CertificateSecrets: r.CertificateSecrets}, nil
}

func (read SecretReader) inNamespace(namespace, name string) ([]byte, error) {
	bare := strings.TrimPrefix(name, namespace+":")
	if strings.Contains(bare, ":") {
		return nil, fmt.Errorf("secret %.130q is not in the certificate's namespace, %s", name, namespace)
	}
	return read(api.QualifiedName(namespace, bare))
}

// Unusable returns why the named custom certificate can't be used for a host, or "" if it can. If host is "", only the
// certificate itself is checked.
func Unusable(snapshot *fsm.Snapshot, clusterKey *seal.Key, name, host string, now time.Time) api.Reason {
	c := snapshot.CustomCertificate(name)
	switch {
	case c == nil:
		return reason.CertificateUnknown.New(name)
	case !canDecrypt(clusterKey, customLabel+name, c.SealedKey):
		return reason.CertificateLost.New(name)
	case host != "" && !c.Covers(host):
		return reason.HostNotCovered.New(name, host, brief.List(c.Hosts, 5))
	case now.After(c.NotAfter):
		return reason.CertificateExpired.New(name, c.NotAfter.Format(time.DateOnly))
	}
	return ""
}
