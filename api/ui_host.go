package api

// UIHost is the host name under which edge nodes serve the web UI. The zero value means that no host name is set.
type UIHost struct {
	Host string `json:",omitempty" hcl:"host,optional"`
	// Certificate names a custom certificate. If it is empty, one is obtained automatically.
	Certificate string `json:",omitempty" hcl:"tls,optional"`
}

// Complete canonicalizes and validates the names.
func (u *UIHost) Complete() (err error) {
	if *u == (UIHost{}) {
		return nil
	}
	u.Host = CanonicalHost(u.Host)
	if err := checkHost(u.Host); err != nil {
		return Errorf(CodeInvalid, "invalid host %.80q: %w", u.Host, err)
	}
	if u.Host == PublicIPHost {
		return Errorf(CodeInvalid, "invalid host %q: the web UI needs HTTPS, so use a host name", u.Host)
	}
	if IsWildcardHost(u.Host) {
		return Errorf(CodeInvalid, "invalid host %.80q: the web UI can't use a wildcard", u.Host)
	}
	if u.Certificate != "" {
		u.Certificate, err = CheckCertificateName(u.Certificate)
	}
	return err
}
