package config

import (
	"errors"
	"fmt"
	"slices"

	"cube/agent/server/sso"
)

// oidcFile is the HCL form of sso.Provider.
type oidcFile struct {
	Name            string   `hcl:"name,label"`
	Issuer          string   `hcl:"issuer"`
	ClientID        string   `hcl:"client_id,optional"`
	CredentialsFile string   `hcl:"credentials_file,optional"`
	Scopes          []string `hcl:"scopes,optional"`
	Audience        string   `hcl:"audience,optional"`
	CAFile          string   `hcl:"ca_file,optional"`
}

func (f *serverFile) applyOIDC(c *Server) error {
	if f == nil {
		return nil
	}
	for _, block := range f.OIDC {
		if err := block.apply(c); err != nil {
			return fmt.Errorf("server.oidc %.40q: %w", block.Name, err)
		}
	}
	return nil
}

func (f *oidcFile) apply(c *Server) (err error) {
	p := sso.Provider{Name: f.Name, Issuer: f.Issuer, ClientID: f.ClientID, CredentialsFile: f.CredentialsFile,
		Scopes: f.Scopes, Audience: f.Audience}
	if err := p.Validate(); err != nil {
		return err
	}
	for _, o := range c.OIDC {
		if o.Name == p.Name {
			return errors.New("each block must have a unique name")
		}
		if o.Issuer == p.Issuer && o.ClientID+o.Audience == p.ClientID+p.Audience {
			return fmt.Errorf("oidc %q accepts the same ID tokens: use another client_id or audience", o.Name)
		}
	}
	if f.CAFile != "" {
		p.Roots, err = readCAFile(f.CAFile)
	}
	c.OIDC = append(c.OIDC, p)
	return err
}

func sameOIDC(a, b *Config) bool {
	return slices.EqualFunc(a.Server.OIDC, b.Server.OIDC, sso.Provider.Equal)
}
