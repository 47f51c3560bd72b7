package config

import (
	"crypto/x509"
	"fmt"

	"cube/client/logship"
)

// logsFile is the HCL form of logship.Target.
type logsFile struct {
	To              string `hcl:"to"`
	CredentialsFile string `hcl:"credentials_file,optional"`
	CAFile          string `hcl:"ca_file,optional"`
}

// applyLogs replaces any logs block from an earlier file instead of merging with it, so that credentials are never sent
// to the wrong receiver.
func (f *clientFile) applyLogs(c *Client) (err error) {
	if f == nil || f.Logs == nil {
		return nil
	}
	if c.Logs, err = f.Logs.target(); err != nil {
		return fmt.Errorf("client.logs: %w", err)
	}
	return nil
}

func (f *logsFile) target() (_ *logship.Target, err error) {
	var roots *x509.CertPool
	if f.CAFile != "" {
		if roots, err = readCAFile(f.CAFile); err != nil {
			return nil, err
		}
	}
	return logship.NewTarget(f.To, f.CredentialsFile, roots)
}
