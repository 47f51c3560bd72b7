package fsm

import (
	"bytes"
	"iter"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// KeyPair is a certificate chain with its private key. The state machine only ever sees the key as ciphertext.
type KeyPair struct {
	api.CertificateInfo
	Chain     []byte // PEM
	SealedKey []byte
}

// CustomCertificate is a certificate that a user has provided. Stored rows are immutable.
type CustomCertificate struct {
	Name string
	KeyPair
	api.CertificateSecrets
	Problem api.Reason `json:",omitempty"` // why the latest secret values could not be used
	Warned  bool       `json:",omitempty"` // true once an expiry warning has been emitted

	// The state machine sets these fields.
	SetAt       time.Time
	SetBy       string
	ModifyIndex uint64
}

// ACMEHost holds a host's automatic certificate and the state of its renewal. Stored rows are immutable.
type ACMEHost struct {
	Host      string
	Directory string    // the CA that the Renewal and Progress fields apply to
	Current   *KeyPair  `json:",omitempty"`
	Method    string    `json:",omitempty"` // the challenge type to try next
	Renewal   Renewal   `json:",omitzero"`
	Progress  Progress  `json:",omitzero"`
	Record    DNSRecord `json:",omitzero"`

	// Requested counts manual renewal requests. Handled is the value of Requested at the start of the last attempt.
	Requested   uint64    `json:",omitempty"`
	Handled     uint64    `json:",omitempty"`
	UnusedSince time.Time `json:",omitzero"` // when the last route for the host was removed
}

// DNSRecord is the TXT record of a DNS-01 challenge. It is stored before it is created and until it is deleted, so that
// any leader can clean it up.
type DNSRecord struct {
	Zone    string
	Name    string
	Value   string
	Created time.Time `json:",omitzero"` // zero until the provider has confirmed it

	FailedDeletes int       `json:",omitempty"`
	NextDelete    time.Time `json:",omitzero"`
}

// Renewal specifies when to replace a certificate. At is zero if the certificate must be replaced ahead of schedule.
type Renewal struct {
	At      time.Time
	CheckAt time.Time `json:",omitzero"` // when to ask the CA whether At is still valid; zero means never
}

// Progress records the attempts to obtain a certificate, so that a new leader can pick up where the old one left off.
type Progress struct {
	Since       time.Time
	Order       *ACMEOrder       `json:",omitempty"`
	Challenge   *model.Challenge `json:",omitempty"` // the challenge that the edges serve for the host
	Failures    int              `json:",omitempty"`
	Problem     api.Reason       `json:",omitempty"`
	Warned      bool             `json:",omitempty"`
	NextAttempt time.Time        `json:",omitzero"`
	RetryAfter  time.Time        `json:",omitzero"` // set by the CA; users can't override it
}

// ACMEOrder holds a pending ACME order and the private key for the requested certificate.
type ACMEOrder struct {
	URL       string
	SealedKey []byte
	Created   time.Time
}

// ACMEAccount is the cluster's account with a certificate authority.
type ACMEAccount struct {
	Directory  string
	SealedKey  []byte
	URL        string // empty until the key is registered
	Email      string
	Orders     []RecentOrder // oldest first
	RetryAfter time.Time     // no requests may be sent before this time
	Problem    api.Reason    // the reason for RetryAfter
}

// RecentOrder is an order that counts toward the hourly limit.
type RecentOrder struct {
	At        time.Time
	Namespace api.Root
}

type certificateTables struct {
	account *ACMEAccount
	hosts   rowtree.Dense[*ACMEHost]
	custom  rowtree.Dense[*CustomCertificate]
}

func newCertificateTables() certificateTables {
	return certificateTables{
		hosts:  rowtree.NewDense(func(a, b *ACMEHost) bool { return a.Host < b.Host }),
		custom: rowtree.NewDense(func(a, b *CustomCertificate) bool { return a.Name < b.Name }),
	}
}

func (t certificateTables) copy() certificateTables {
	t.hosts, t.custom = t.hosts.Copy(), t.custom.Copy()
	return t
}

// ACMEAccount returns the cluster's account for the given directory, or an empty account if there is none.
func (s *Snapshot) ACMEAccount(directory string) ACMEAccount {
	if a := s.certificates.account; a != nil && a.Directory == directory {
		return *a
	}
	return ACMEAccount{Directory: directory}
}

// ACMEHost returns a copy of the host's row, or an empty row if nothing has been stored for the host.
func (t *tables) ACMEHost(host string) ACMEHost {
	if h, ok := t.certificates.hosts.Get(&ACMEHost{Host: host}); ok {
		return *h
	}
	return ACMEHost{Host: host}
}

// ACMEHosts yields all rows, ordered by host.
func (s *Snapshot) ACMEHosts() iter.Seq[*ACMEHost] { return s.certificates.hosts.Scan }

// CustomCertificate returns the named certificate, or nil.
func (t *tables) CustomCertificate(name string) *CustomCertificate {
	c, _ := t.certificates.custom.Get(&CustomCertificate{Name: name})
	return c
}

// CustomCertificates yields all custom certificates, ordered by name.
func (s *Snapshot) CustomCertificates() iter.Seq[*CustomCertificate] {
	return s.certificates.custom.Scan
}

// certificateRow is a row in a snapshot. Exactly one field is set.
type certificateRow struct {
	Account *ACMEAccount       `json:",omitempty"`
	Host    *ACMEHost          `json:",omitempty"`
	Custom  *CustomCertificate `json:",omitempty"`
}

func (t *certificateTables) persist(k *snapshotWriter) {
	write := func(row certificateRow) bool {
		k.json(row)
		return k.row()
	}
	if t.account != nil {
		write(certificateRow{Account: t.account})
	}
	t.hosts.Scan(func(h *ACMEHost) bool { return write(certificateRow{Host: h}) })
	t.custom.Scan(func(c *CustomCertificate) bool { return write(certificateRow{Custom: c}) })
}

func (t *certificateTables) restore(r *reader) {
	var row certificateRow
	r.json(&row)
	switch {
	case row.Account != nil:
		t.account = row.Account
	case row.Host != nil:
		t.hosts.Set(row.Host)
	case row.Custom != nil:
		t.custom.Set(row.Custom)
	}
}

// SetCertificate creates or replaces a custom certificate.
type SetCertificate struct {
	Certificate CustomCertificate
	// IfIndex, if set, makes the command a no-op unless the row has this ModifyIndex. This prevents the leader's
	// background loop from undoing a user's change.
	IfIndex uint64     `json:",omitempty"`
	Event   api.Reason `json:",omitempty"` // added to the timelines of jobs that use the certificate
}

// DeleteCertificate deletes a custom certificate that no route uses.
type DeleteCertificate struct{ Name string }

// UpdateACME records the leader's progress with automatic certificates. All fields are optional.
type UpdateACME struct {
	Account *ACMEAccount `json:",omitempty"`
	Hosts   []ACMEHost   `json:",omitempty"`
	Delete  []string     `json:",omitempty"` // hosts to delete
	Job     string       `json:",omitempty"`
	Event   api.Reason   `json:",omitempty"` // added to the timeline of the job named in Job
}

// RenewCertificate asks the leader to replace a host's automatic certificate now.
type RenewCertificate struct{ Host string }

func (b *SetCertificate) apply(s *state, who string) Result {
	c := b.Certificate
	old := s.CustomCertificate(c.Name)
	unchanged := old != nil && old.ModifyIndex == b.IfIndex
	if b.IfIndex != 0 && !unchanged {
		return s.done()
	}
	if err := s.CheckRoomForCustom(&c); err != nil {
		return refused(s.index, err)
	}
	if b.IfIndex == 0 {
		if host := s.UncoveredHost(c.Name, &c.CertificateInfo); host != "" {
			return refused(s.index, api.Errorf(api.CodeConflict,
				"certificate %q is in use for %s, but the new certificate only covers %s", c.Name, host,
				brief.List(c.Hosts, 5)))
		}
		c.SetBy = who
	}
	if b.IfIndex == 0 || !bytes.Equal(old.Chain, c.Chain) {
		c.SetAt = s.time()
	}
	c.ModifyIndex = s.index
	s.certificates.custom.Set(&c)
	s.touch(WatchKey{Table: TableCertificates})
	notified := map[string]bool{}
	for _, h := range s.TLSHosts() {
		if h.Certificate == c.Name && !notified[h.Job] {
			notified[h.Job] = true
			s.emitCertificate(h.Job, b.Event)
		}
	}
	return s.done()
}

func (b *DeleteCertificate) apply(s *state, _ string) Result {
	c := s.CustomCertificate(b.Name)
	if c == nil {
		return refused(s.index, api.Errorf(api.CodeNotFound, "certificate %q not found", b.Name))
	}
	if hosts := s.HostsUsing(b.Name); len(hosts) > 0 {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"certificate %q is in use by routes for %s. Update or remove those routes first", b.Name,
			brief.List(hosts, 5)))
	}
	s.certificates.custom.Delete(c)
	s.touch(WatchKey{Table: TableCertificates})
	return s.done()
}

func (b *UpdateACME) apply(s *state, _ string) Result {
	if b.Account != nil {
		s.certificates.account = b.Account
	}
	for _, h := range b.Hosts {
		h.Requested = s.ACMEHost(h.Host).Requested // a user may have requested a renewal since the leader read the row
		s.certificates.hosts.Set(&h)
	}
	for _, host := range b.Delete {
		s.certificates.hosts.Delete(&ACMEHost{Host: host})
	}
	s.touch(WatchKey{Table: TableCertificates})
	s.emitCertificate(b.Job, b.Event)
	return s.done()
}

func (b *RenewCertificate) apply(s *state, _ string) Result {
	h := s.ACMEHost(b.Host)
	h.Requested++
	s.certificates.hosts.Set(&h)
	s.touch(WatchKey{Table: TableCertificates})
	return s.done()
}

// retryCertificates ends the delays after failures, except for those that the CA has asked for.
func (s *state) retryCertificates() {
	for _, stored := range s.certificates.hosts.Items() {
		h := *stored
		h.Progress.Failures = 0
		h.Progress.NextAttempt = time.Time{}
		h.Record.NextDelete = time.Time{}
		s.certificates.hosts.Set(&h)
	}
	s.touch(WatchKey{Table: TableCertificates})
}

func (s *state) emitCertificate(job string, detail api.Reason) {
	if j := s.currentJob(job); detail != "" && j != nil {
		s.emit(model.Event{Type: model.EventCertificate, Job: job, Version: j.Version, Detail: detail})
	}
}

// Edges receive certificates in the same message as routes, so certificates need size limits too; see maxRouteBytes.
// Unused certificates count toward the totals, because a route can start using them at any time.
const (
	maxCustomBytes    = 6 << 20
	maxAutomaticBytes = 14 << 20
)

func (p *KeyPair) size() int {
	if p == nil {
		return 0
	}
	return len(p.Chain) + len(p.SealedKey)
}

// CheckRoomForCustom returns a CodeConflict error if storing c would exceed a size limit. An existing certificate with
// the same name is not counted, because c replaces it.
func (t *tables) CheckRoomForCustom(c *CustomCertificate) error {
	total := c.size()
	for other := range t.certificates.custom.Scan {
		if other.Name != c.Name {
			total += other.size()
		}
	}
	if total > maxCustomBytes {
		return api.Errorf(api.CodeConflict, "custom certificates are limited to %d MiB. Delete unused certificates first", maxCustomBytes>>20)
	}
	return nil
}

// CheckRoomForAutomatic returns a CodeConflict error if there is no room for the certificate of another host.
func (s *Snapshot) CheckRoomForAutomatic() error {
	total := 0
	for h := range s.ACMEHosts() {
		total += h.Current.size()
	}
	if total >= maxAutomaticBytes {
		return api.Errorf(api.CodeConflict, "automatic certificates are limited to %d MiB. Use a wildcard certificate", maxAutomaticBytes>>20)
	}
	return nil
}
