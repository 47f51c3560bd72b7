package config

import (
	"crypto/x509"
	"fmt"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/client/operations/logs/logship"
	"cube/client/operations/logs/logstore"
	"cube/internal/lib/outbound"
)

// logsFile is the HCL form of logstore.Limits and logship.Target.
type logsFile struct {
	MaxAge  string `hcl:"max_age,optional"`
	MaxSize string `hcl:"max_size,optional"`

	To              string `hcl:"to,optional"`
	CredentialsFile string `hcl:"credentials_file,optional"`
	CAFile          string `hcl:"ca_file,optional"`
}

// applyLogs replaces the receiver from an earlier file instead of merging with it, so that credentials are never sent
// to the wrong one.
func (f *clientFile) applyLogs(c *Client) error {
	if f == nil || f.Logs == nil {
		return nil
	}
	l := f.Logs
	err := l.applyLimits(&c.LogLimits)
	setsLimits := l.MaxAge != "" || l.MaxSize != ""
	setsTarget := l.To != "" || l.CredentialsFile != "" || l.CAFile != ""
	onlyLimits := setsLimits && !setsTarget
	if err == nil && !onlyLimits {
		c.Logs, err = l.target()
	}
	if err != nil {
		return fmt.Errorf("client.logs: %w", err)
	}
	return nil
}

func (f *logsFile) applyLimits(l *logstore.Limits) (err error) {
	if f.MaxAge != "" {
		l.Age, err = brief.ParseDuration(f.MaxAge)
		if err != nil || l.Age < time.Minute {
			return fmt.Errorf(`max_age must be a duration of at least 1m, such as "7d", got %.40q`, f.MaxAge)
		}
	}
	if f.MaxSize != "" {
		l.Bytes, err = api.ParseBytes(f.MaxSize)
		if err != nil || l.Bytes < 1<<20 {
			return fmt.Errorf(`max_size must be a size of at least 1MiB, such as "5GiB", got %.40q`, f.MaxSize)
		}
	}
	return nil
}

func (f *logsFile) target() (_ *logship.Target, err error) {
	var roots *x509.CertPool
	if f.CAFile != "" {
		roots, err = readCAFile(f.CAFile)
		if err != nil {
			return nil, err
		}
	}
	return logship.NewTarget(f.To, f.CredentialsFile, roots)
}

func readCAFile(path string) (*x509.CertPool, error) {
	text, err := outbound.ReadFile("ca_file", path)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("ca_file: %s contains no PEM certificates", path)
	}
	return roots, nil
}
