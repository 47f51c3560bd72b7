// Package dnszone looks up DNS records, and changes them at the operator's DNS provider.
package dnszone

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/libdns/cloudflare"

	"cube/internal/lib/outbound"
)

// Provider lets the leader change the records of a domain and all names below it.
type Provider struct {
	Domain          string
	Name            string   // "cloudflare" or "rfc2136"
	CredentialsFile string   // read for each use, so that it can be replaced without a restart
	Server          string   // host:port that accepts updates; only for rfc2136
	Alias           string   // the target of the domain's _acme-challenge CNAME records, if it has them
	EdgeNames       []string // the names to keep pointed at the working edges
}

// Record is an A, AAAA, CNAME or TXT record.
type Record struct {
	Name  string // in lower case, without a trailing dot
	Type  string
	Value string
	TTL   time.Duration
}

// AddressRecord returns an A or AAAA record.
func AddressRecord(name string, a netip.Addr, ttl time.Duration) Record {
	r := Record{Name: name, Type: "AAAA", Value: a.String(), TTL: ttl}
	if a.Is4() {
		r.Type = "A"
	}
	return r
}

// Address returns the value of an A or AAAA record, and zero for other types.
func (r Record) Address() (a netip.Addr) {
	if r.Type == "A" || r.Type == "AAAA" {
		a, _ = netip.ParseAddr(r.Value)
	}
	return a
}

// Editor reads and changes records. The name of a zone has a trailing dot.
type Editor interface {
	// Records returns a name's own records, and not those of a wildcard that covers it.
	Records(ctx context.Context, zone, name string) ([]Record, error)
	// Add creates records in the given order. For an address that exists, it sets the TTL.
	Add(ctx context.Context, zone string, records ...Record) error
	// Delete leaves records with other values alone.
	Delete(ctx context.Context, zone string, records ...Record) error
}

// Client is a provider with its credentials.
type Client struct {
	Editor
	MinTTL time.Duration
	// Settle is how long to wait after a name server has shown a change. With anycast, others reach other machines.
	Settle time.Duration
}

// Validate checks the settings without reading the credentials.
func (p *Provider) Validate() error {
	switch {
	case p.Name != "cloudflare" && p.Name != "rfc2136":
		return fmt.Errorf(`provider must be "cloudflare" or "rfc2136", got %.40q`, p.Name)
	case p.Name == "rfc2136" && p.Server == "":
		return errors.New(`set "server" to the address of the name server that accepts updates`)
	case p.Name != "rfc2136" && p.Server != "":
		return errors.New(`"server" only applies to the provider "rfc2136"`)
	}
	return nil
}

// CheckCredentials returns an error if the credentials file is missing or malformed. It never quotes the file.
func (p *Provider) CheckCredentials() error {
	_, err := p.Open()
	return err
}

// Open reads the credentials. It doesn't connect to the provider.
func (p *Provider) Open() (*Client, error) {
	file, err := outbound.ReadFile("credentials_file", p.CredentialsFile)
	if err != nil {
		return nil, err
	}
	text := strings.TrimSpace(string(file))
	if p.Name == "rfc2136" {
		updater, ok := newUpdater(p.Server, text)
		if !ok {
			return nil, fmt.Errorf("credentials_file: %s must contain the output of tsig-keygen, or hmac-sha256:NAME:SECRET", p.CredentialsFile)
		}
		return &Client{updater, time.Second, 2 * time.Second}, nil
	}
	if text == "" || strings.ContainsAny(text, " \t\r\n=\"") {
		return nil, fmt.Errorf("credentials_file: %s must contain only the API token", p.CredentialsFile)
	}
	provider := &cloudflare.Provider{APIToken: text, HTTPClient: &http.Client{Timeout: requestTimeout}}
	return &Client{cloudflareEditor{provider}, time.Minute, 10 * time.Second}, nil
}
