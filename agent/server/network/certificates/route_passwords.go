package certificates

import (
	"bytes"
	"crypto/sha256"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
)

// routePasswords returns the value of rpc.CertificateSet.Passwords.
func routePasswords(snapshot *fsm.Snapshot, clusterKey *seal.Key) map[string]rpc.PasswordVerifier {
	verifiers := map[string]rpc.PasswordVerifier{}
	for j := range snapshot.RoutedJobs() {
		for _, name := range j.PasswordSecrets() {
			secret, err := snapshot.Secret(name)
			if _, done := verifiers[name]; done || err != nil {
				continue
			}
			value, err := keyring.OpenSecret(clusterKey, name, &secret.Versions[0])
			// Nobody can type the line break that a file ends with.
			value = bytes.TrimRight(value, "\r\n")
			if err == nil && len(value) > 0 {
				salt := sha256.Sum256(secret.Versions[0].Sealed) // unpredictable, but the same on all servers
				verifiers[name] = rpc.NewPasswordVerifier(salt[:], value)
			}
		}
	}
	return verifiers
}

// PasswordNeedsHTTPS reports whether a route has a password or a gateway, and a host that is meant to have
// a certificate.
func (a *Authority) PasswordNeedsHTTPS(r *api.Route) bool {
	protected := r.Password != "" || r.Auth != ""
	if !protected || !r.UsesTLS() {
		return false
	}
	return r.TLS != "" || a.ineligibleName(r.Host) == ""
}

// httpsOnlyHosts returns the value of rpc.CertificateSet.HTTPSOnly.
func (a *Authority) httpsOnlyHosts(snapshot *fsm.Snapshot) map[string]bool {
	hosts := map[string]bool{}
	for r := range snapshot.Routes() {
		if a.PasswordNeedsHTTPS(&r.Route) {
			hosts[r.Host] = true
		}
	}
	return hosts
}
