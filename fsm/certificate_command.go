package fsm

import (
	"bytes"

	"cube/api"
)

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
	if b.IfIndex != 0 && (old == nil || old.ModifyIndex != b.IfIndex) {
		return s.done()
	}
	if err := s.CheckRoomForCustom(&c); err != nil {
		return refused(s.index, err)
	}
	if b.IfIndex == 0 {
		if host := s.UncoveredHost(c.Name, &c.CertificateInfo); host != "" {
			return refused(s.index, api.Errorf(api.CodeConflict,
				"certificate %q is in use for %s, but the new certificate only covers %s", c.Name, host,
				api.FirstOf(c.Hosts, 5)))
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
			api.FirstOf(hosts, 5)))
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

func (s *state) emitCertificate(job string, detail api.Reason) {
	if j := s.jobs.get(job); detail != "" && j != nil && j.current() != nil {
		s.emit(api.Event{Type: api.EventCertificate, Job: job, Version: j.current().Version, Detail: detail})
	}
}
