package api

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"cube/api/brief"
)

// ClusterSettings is the API for the cluster's settings.
type ClusterSettings interface {
	Settings(ctx context.Context, q Query) (*Settings, ReadMeta, error)
	PlanSettings(ctx context.Context, s Settings) (*SettingsChange, error)
	ApplySettings(ctx context.Context, r SettingsRequest, w WriteMeta) (*SettingsChange, error)
}

// Settings holds what is true of the whole cluster. The zero value has the defaults. The hcl tags define the settings
// file.
type Settings struct {
	Backups    []BackupStore      `json:",omitempty" hcl:"backup,block"`
	Webhooks   []Webhook          `json:",omitempty" hcl:"notify,block"`
	Heartbeat  *Heartbeat         `json:",omitempty" hcl:"heartbeat,block"`
	ACME       ACMESettings       `json:",omitzero" hcl:"acme,block"`
	OIDC       []OIDCProvider     `json:",omitempty" hcl:"oidc,block"`
	Scheduling SchedulingSettings `json:",omitzero" hcl:"scheduling,block"`
	UI         UIHost             `json:",omitzero" hcl:"ui,block"`
	Network    NetworkSettings    `json:",omitzero" hcl:"network,block"`
}

// SettingsRequest asks to replace the cluster's settings.
type SettingsRequest struct {
	Settings
	// CheckIndex, if set, comes from a plan. The request fails with CodeConflict if the settings have changed since.
	CheckIndex uint64 `json:",omitempty"`
}

// SettingsChange is the difference between the cluster's settings and new ones.
type SettingsChange struct {
	Blocks []*Diff // those that differ; never nil
	Losses []Loss  `json:",omitempty"` // in a plan: what needs consent
	// FirstStore means that the cluster gets a store for backups, and has had none.
	FirstStore bool `json:",omitempty"`
	// CheckIndex identifies the settings that the new ones were compared with. See SettingsRequest.
	CheckIndex uint64
}

// Credential is a setting that is stored encrypted. Responses have a placeholder instead. In a request, that
// placeholder or an empty value keeps the stored one.
type Credential string

// RootCertificates holds the PEM certificates to trust instead of the system's.
type RootCertificates string

// Pool returns nil, which selects the system's certificates, if r is empty.
func (r RootCertificates) Pool() *x509.CertPool {
	if r == "" {
		return nil
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(r))
	return pool
}

// BackupStore is a directory or a bucket that gets the backups of the cluster and of its volumes.
type BackupStore struct {
	To    string `hcl:"to"`                               // required: an absolute path, or an s3:// or http:// URL
	Every string `json:",omitempty" hcl:"every,optional"` // the time between backups of the cluster, such as "1h"
	Keep  *int   `json:",omitempty" hcl:"keep,optional"`  // the number of those to keep

	// Without AccessKeyID, the keys come from the server's environment, its AWS profile or its machine's role.
	AccessKeyID     string           `json:",omitempty" hcl:"access_key_id,optional"`
	SecretAccessKey Credential       `json:",omitempty" hcl:"secret_access_key,optional"`
	Region          string           `json:",omitempty" hcl:"region,optional"`
	CA              RootCertificates `json:",omitempty" hcl:"ca,optional"`
}

// Interval returns the time between backups of the cluster.
func (b BackupStore) Interval() time.Duration { return durationOr(b.Every, time.Hour) }

// Kept returns the number of backups to keep.
func (b BackupStore) Kept() int {
	if b.Keep == nil {
		return 48 // two days, which gives an operator time to notice a mistake
	}
	return *b.Keep
}

// SameAccess reports whether both blocks reach the same store in the same way.
func (b BackupStore) SameAccess(other BackupStore) bool {
	other.Every, other.Keep = b.Every, b.Keep
	return other == b
}

// Webhook is a URL that gets a message for each selected event.
type Webhook struct {
	Name       string           `hcl:"name,label"` // required
	URL        Credential       `json:",omitempty" hcl:"url,optional"`
	On         []NotifyEvent    `json:",omitzero" hcl:"on,optional"`         // may include "all"; see Selects
	Namespaces []string         `json:",omitzero" hcl:"namespaces,optional"` // limits it to the jobs of a team
	CA         RootCertificates `json:",omitempty" hcl:"ca,optional"`
}

const allEvents NotifyEvent = "all"

// Selects reports whether the webhook gets events of a kind. By default, it gets all that aren't routine.
func (w Webhook) Selects(e NotifyEvent) bool {
	if len(w.On) == 0 {
		return !e.Routine()
	}
	return slices.Contains(w.On, e) || slices.Contains(w.On, allEvents)
}

// Heartbeat is a URL that the leader calls every minute, as long as it could report a problem.
type Heartbeat struct {
	URL Credential       `json:",omitempty" hcl:"url,optional"`
	CA  RootCertificates `json:",omitempty" hcl:"ca,optional"`
}

// ACMESettings configures automatic certificates, and access to DNS. The zero value uses Let's Encrypt.
type ACMESettings struct {
	Enabled    *bool            `json:",omitempty" hcl:"enabled,optional"`
	Directory  string           `json:",omitempty" hcl:"directory,optional"` // the authority's URL
	CA         RootCertificates `json:",omitempty" hcl:"ca,optional"`
	Email      string           `json:",omitempty" hcl:"email,optional"`
	CheckHosts *bool            `json:",omitempty" hcl:"check_hosts,optional"`
	Resolvers  []string         `json:",omitempty" hcl:"resolvers,optional"`  // IP addresses with optional ports
	EABKeyID   string           `json:",omitempty" hcl:"eab_key_id,optional"` // external account binding
	EABKey     Credential       `json:",omitempty" hcl:"eab_key,optional"`    // in base64
	DNS        []DNSProvider    `json:",omitempty" hcl:"dns,block"`
}

// ResolverAddresses returns the resolvers as ip:port, or nil for the system's.
func (a ACMESettings) ResolverAddresses() (addresses []string) {
	for _, resolver := range a.Resolvers {
		if ip, err := netip.ParseAddr(resolver); err == nil {
			resolver = netip.AddrPortFrom(ip, 53).String()
		}
		addresses = append(addresses, resolver)
	}
	return addresses
}

// DNSProvider lets the leader change the records of a domain and all names below it.
type DNSProvider struct {
	Domain   string     `hcl:"domain,label"`                      // required
	Provider string     `hcl:"provider"`                          // required: "cloudflare" or "rfc2136"
	Token    Credential `json:",omitempty" hcl:"token,optional"`  // an API token, or a TSIG key
	Server   string     `json:",omitempty" hcl:"server,optional"` // accepts the updates; only for rfc2136
	// Alias is the target of the domain's _acme-challenge CNAME records, if it has them.
	Alias string `json:",omitempty" hcl:"alias,optional"`
	// EdgeNames lists the names to keep pointed at the working edges.
	EdgeNames []string `json:",omitempty" hcl:"edge_names,optional"`
}

// OIDCProvider is an OpenID provider. It has a ClientID for people, or an Audience for pipelines.
type OIDCProvider struct {
	Name         string           `hcl:"name,label"` // required
	Issuer       string           `hcl:"issuer"`     // required
	ClientID     string           `json:",omitempty" hcl:"client_id,optional"`
	ClientSecret Credential       `json:",omitempty" hcl:"client_secret,optional"` // a public client has none
	Scopes       []string         `json:",omitzero" hcl:"scopes,optional"`         // besides openid
	Audience     string           `json:",omitempty" hcl:"audience,optional"`
	CA           RootCertificates `json:",omitempty" hcl:"ca,optional"`
}

// SchedulingSettings holds the defaults for placing instances, and for giving up on a node.
type SchedulingSettings struct {
	Scheduler string    `json:",omitempty" hcl:"scheduler,optional"` // for jobs that don't set one
	Preempt   []JobType `json:",omitempty" hcl:"preempt,optional"`   // may preempt instances of lower priority
	// NodeGrace is how long a node has to reconnect once gossip has reported it as failed, such as "5s".
	NodeGrace string `json:",omitempty" hcl:"node_grace,optional"`
	// DisconnectAfter is how long a node has to reconnect in all other cases, such as "30s".
	DisconnectAfter string `json:",omitempty" hcl:"disconnect_after,optional"`
}

// Algorithm returns the scheduler for jobs that don't set one.
func (s SchedulingSettings) Algorithm() string { return cmp.Or(s.Scheduler, DefaultAlgorithm) }

// The defaults of SchedulingSettings. The first is long enough for an agent to restart.
const (
	DefaultNodeGrace       = 5 * time.Second
	DefaultDisconnectAfter = 30 * time.Second
)

// GracePeriods returns NodeGrace and DisconnectAfter.
func (s SchedulingSettings) GracePeriods() (failed, disconnected time.Duration) {
	return durationOr(s.NodeGrace, DefaultNodeGrace), durationOr(s.DisconnectAfter, DefaultDisconnectAfter)
}

// NetworkSettings configures the private network.
type NetworkSettings struct {
	// Range, such as "10.200.0.0/15", is chosen when the cluster is created. A request without one keeps it.
	Range string `json:",omitempty" hcl:"range,optional"`
}

// Parse returns the network that the settings describe.
func (s NetworkSettings) Parse() (n Network, err error) {
	if s.Range == "" {
		return n, nil
	}
	n.Range, err = netip.ParsePrefix(s.Range)
	if err != nil {
		return n, Errorf(CodeInvalid, "range must be a network such as 10.200.0.0/15, got %.40q", s.Range)
	}
	err = n.Complete()
	return n, err
}

func durationOr(text string, otherwise time.Duration) time.Duration {
	if d, err := brief.ParseDuration(text); err == nil {
		return d
	}
	return otherwise
}

// ReplaceCredentials returns a copy of s in which replace has changed each credential, including the empty ones.
//
// The place identifies a credential and the host that receives it. A stored credential is only valid in its place.
// Otherwise, a user could change the host and have the stored credential sent to their own machine.
func (s Settings) ReplaceCredentials(replace func(place string, value Credential) Credential) *Settings {
	visit := func(c *Credential, place ...string) { *c = replace(fmt.Sprintf("%q", place), *c) }
	s.Backups = slices.Clone(s.Backups)
	for i, b := range s.Backups {
		visit(&s.Backups[i].SecretAccessKey, "backup", b.To, b.AccessKeyID)
	}
	s.Webhooks = slices.Clone(s.Webhooks)
	for i, w := range s.Webhooks {
		visit(&s.Webhooks[i].URL, "notify", w.Name)
	}
	if s.Heartbeat != nil {
		s.Heartbeat = new(*s.Heartbeat)
		visit(&s.Heartbeat.URL, "heartbeat")
	}
	visit(&s.ACME.EABKey, "acme", s.ACME.Directory, s.ACME.EABKeyID)
	s.ACME.DNS = slices.Clone(s.ACME.DNS)
	for i, p := range s.ACME.DNS {
		visit(&s.ACME.DNS[i].Token, "dns", p.Domain, p.Provider, p.Server)
	}
	s.OIDC = slices.Clone(s.OIDC)
	for i, p := range s.OIDC {
		visit(&s.OIDC[i].ClientSecret, "oidc", p.Name, p.Issuer, p.ClientID)
	}
	return &s
}

// Credentials returns the credentials that are set, by their places.
func (s Settings) Credentials() map[string]Credential {
	found := map[string]Credential{}
	s.ReplaceCredentials(func(place string, value Credential) Credential {
		if value != "" {
			found[place] = value
		}
		return value
	})
	return found
}

// Redacted returns a copy of s that has RedactedValue in place of each credential.
func (s Settings) Redacted() *Settings {
	return s.ReplaceCredentials(func(_ string, value Credential) Credential {
		if value == "" {
			return ""
		}
		return RedactedValue
	})
}
