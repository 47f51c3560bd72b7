// Package dnszone looks up DNS records, and changes them at the operator's DNS provider.
package dnszone

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"cube/api"
)

// Provider is a dns block of the cluster's settings.
type Provider api.DNSProvider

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
	// Settle is how long to wait after a name server has shown a change. With anycast, other clients reach other
	// machines, which may not have the change yet.
	Settle time.Duration
}

// Try reads the records of the domain's challenge. Unless onlyRead is set, it also adds one there and deletes it.
func (p *Provider) Try(ctx context.Context, resolvers []string, onlyRead bool) error {
	client, err := p.Open()
	if err != nil {
		return err
	}
	zone, err := Find(ctx, resolvers, cmp.Or(p.Alias, p.Domain))
	if err != nil {
		return err
	}
	record := Record{Name: cmp.Or(p.Alias, "_acme-challenge."+p.Domain), Type: "TXT",
		Value: "cube-trial-" + rand.Text(), TTL: client.MinTTL}
	if _, err := client.Records(ctx, zone.Name, record.Name); err != nil || onlyRead {
		return err
	}
	// A caller who gives up must not leave the record behind.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	if err := client.Add(ctx, zone.Name, record); err != nil {
		return fmt.Errorf("failed to add a test record: %w", err)
	}
	if err := client.Delete(ctx, zone.Name, record); err != nil {
		return fmt.Errorf("failed to delete the test record %s at %s: %w", record.Value, record.Name, err)
	}
	return nil
}

// Open checks the form of the token, and never quotes it. It doesn't connect to the provider.
func (p *Provider) Open() (*Client, error) {
	text := string(p.Token)
	if text == "" {
		return nil, errors.New("the token was lost in a restore: set it again with 'cube settings apply'")
	}
	if p.Provider == "rfc2136" {
		server := p.Server
		if _, _, err := net.SplitHostPort(server); err != nil {
			server = net.JoinHostPort(server, "53")
		}
		updater, ok := newUpdater(server, text)
		if !ok {
			return nil, errors.New("token must be the output of tsig-keygen, or hmac-sha256:NAME:SECRET")
		}
		return &Client{Editor: updater, MinTTL: time.Second, Settle: 2 * time.Second}, nil
	}
	if strings.ContainsAny(text, " \t\r\n=\"") {
		return nil, errors.New("token must be only the API token")
	}
	editor := cloudflareEditor{token: text, client: &http.Client{Timeout: requestTimeout}}
	return &Client{Editor: editor, MinTTL: time.Minute, Settle: 10 * time.Second}, nil
}
