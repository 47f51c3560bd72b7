package certificates

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/libdns/cloudflare"
	"github.com/libdns/libdns"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/outbound"
)

// DNSProvider lets the leader answer DNS-01 challenges for a domain and all names below it.
type DNSProvider struct {
	Domain          string
	Name            string // "cloudflare" or "rfc2136"
	CredentialsFile string // read for each use, so that it can be replaced without a restart
	Server          string // host:port that accepts updates; only for rfc2136
	Alias           string // the target of the domain's _acme-challenge CNAME records, if it has them
}

// recordEditor is the part of libdns that a challenge needs. DeleteRecords must match the value too, because a domain
// and its wildcard use the same record name.
type recordEditor interface {
	libdns.RecordAppender
	libdns.RecordDeleter
}

// dnsClient is a provider with its credentials.
type dnsClient struct {
	recordEditor
	ttl time.Duration // as short as the provider allows, since a cached answer would hide the next challenge
	// settle is how long to wait after the leader has seen a record. With anycast, the CA reaches other machines.
	settle time.Duration
}

// Validate checks the settings without reading the credentials.
func (p *DNSProvider) Validate() error {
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
func (p *DNSProvider) CheckCredentials() error {
	_, err := p.open()
	return err
}

func (p *DNSProvider) open() (*dnsClient, error) {
	file, err := outbound.ReadFile("credentials_file", p.CredentialsFile)
	if err != nil {
		return nil, err
	}
	text := strings.TrimSpace(string(file))
	if p.Name == "rfc2136" {
		updater, ok := newDNSUpdater(p.Server, text)
		if !ok {
			return nil, fmt.Errorf("credentials_file: %s must contain the output of tsig-keygen, or hmac-sha256:NAME:SECRET", p.CredentialsFile)
		}
		return &dnsClient{updater, time.Second, 2 * time.Second}, nil
	}
	if text == "" || strings.ContainsAny(text, " \t\r\n=\"") {
		return nil, fmt.Errorf("credentials_file: %s must contain only the API token", p.CredentialsFile)
	}
	provider := &cloudflare.Provider{APIToken: text, HTTPClient: &http.Client{Timeout: requestTimeout}}
	return &dnsClient{provider, time.Minute, 10 * time.Second}, nil
}

// providerOf returns the provider with the longest domain that contains host, or nil.
func (a *Authority) providerOf(host string) (best *DNSProvider) {
	for i, p := range a.DNS {
		if inDomain(host, p.Domain) && (best == nil || len(p.Domain) > len(best.Domain)) {
			best = &a.DNS[i]
		}
	}
	return best
}

// allowedProvider is like providerOf, but returns nil if the host's namespace may not use the provider.
//
// The other challenges only succeed for names that point at the cluster. DNS-01 succeeds for any name in the domain,
// such as that of the mail server, so it isn't enough that a team was the first to claim a host.
func (a *Authority) allowedProvider(snapshot *fsm.Snapshot, h fsm.TLSHost) *DNSProvider {
	provider := a.providerOf(h.Host)
	if provider == nil || h.Job == "" { // only an operator can set the UI's host
		return provider
	}
	namespace := api.NamespaceOf(h.Job)
	quota := snapshot.Quota(namespace).Quota
	if quota.Hosts == nil && namespace != api.DefaultNamespace ||
		quota.CheckClaim(api.RouteClaim{Job: h.Job, Host: h.Host}) != nil {
		return nil
	}
	return provider
}
