package ingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/agent/server/network/certificates"
	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/seal"
)

// ListCertificates implements api.Certificates.
func (s *Service) ListCertificates(ctx context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Certificate]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableCertificates}, fsm.WatchKey{Table: fsm.TableRoutes}),
		Get: func(snapshot *fsm.Snapshot) (out []*api.Certificate, _ error) {
			key, err := s.keyring.ClusterKey()
			if err != nil {
				return nil, err
			}
			for c := range snapshot.CustomCertificates() {
				if !strings.HasPrefix(c.Name, q.Prefix) {
					continue
				}
				if api.PermissionsFrom(ctx).Allows(api.CapSecretUse, api.NamespaceOf(c.Name)) {
					out = append(out, s.certificateView(snapshot, key, c))
				}
			}
			return out, nil
		},
	})
}

func (s *Service) certificateView(snapshot *fsm.Snapshot, key *seal.Key, c *fsm.CustomCertificate) *api.Certificate {
	problem := cmp.Or(certificates.Unusable(snapshot, key, c.Name, "", s.replica.Time()), c.Problem)
	return &api.Certificate{Name: c.Name, CertificateInfo: c.CertificateInfo, CertificateSecrets: c.CertificateSecrets,
		SetAt: c.SetAt, SetBy: c.SetBy, UsedBy: snapshot.HostsUsing(c.Name), Problem: wording.Reason(problem)}
}

// SetCertificate implements api.Certificates.
func (s *Service) SetCertificate(_ context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	name, err := api.CheckCertificateName(name)
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	c, err := certificates.NewCustom(name, r, s.keyring.CurrentSecret, key, s.replica.Time())
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "%s", err)
	}
	if _, err := s.replica.Apply(&fsm.SetCertificate{Certificate: *c}, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	return s.certificateView(snapshot, key, cmp.Or(snapshot.CustomCertificate(name), c)), nil
}

// DeleteCertificate implements api.Certificates.
func (s *Service) DeleteCertificate(_ context.Context, name string, w api.WriteMeta) error {
	name, err := api.CheckCertificateName(name)
	if err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	_, err = s.replica.Apply(&fsm.DeleteCertificate{Name: name}, replica.UserOrigin(w))
	return err
}

// RenewCertificate implements api.Certificates.
func (s *Service) RenewCertificate(ctx context.Context, host string, w api.WriteMeta) error {
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	hosts, permissions := s.replica.Snapshot().TLSHosts(), api.PermissionsFrom(ctx)
	i := slices.IndexFunc(hosts, func(h fsm.TLSHost) bool { return strings.EqualFold(h.Host, host) })
	if i < 0 || !permissions.Sees(hosts[i].Job) || hosts[i].Certificate != "" {
		return api.Errorf(api.CodeNotFound,
			"no route for %.260q uses an automatic certificate. To list the routes, run 'cube route'", host)
	}
	needs := api.CapRun
	if hosts[i].Job == "" { // the UI's host
		if caller, _ := api.CallerFrom(ctx); caller.Browser {
			return api.Errorf(api.CodeForbidden, "this certificate cannot be renewed from a browser: use the CLI")
		}
		needs = api.CapOperator
	}
	if err := permissions.RequireFor(needs, hosts[i].Job); err != nil {
		return err
	}
	authority := s.authority(s.replica.Snapshot())
	if why := authority.Ineligible(s.replica.Snapshot(), hosts[i]); why != "" {
		return api.Errorf(api.CodeConflict, "%s", wording.Reason(why))
	}
	_, err := s.replica.Apply(&fsm.RenewCertificate{Host: authority.Covering(hosts[i]).Host}, replica.UserOrigin(w))
	return err
}

// CertificateStatus describes a host's certificate. The result is empty while this server is still joining.
func (s *Service) CertificateStatus(snapshot *fsm.Snapshot, h fsm.TLSHost,
	edges []api.EdgeView) *api.CertificateStatus {
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return &api.CertificateStatus{}
	}
	hasEdge := slices.ContainsFunc(edges, func(e api.EdgeView) bool {
		return !e.Denied && !e.Local && e.Status != api.EdgeDown
	})
	return s.authority(snapshot).Status(snapshot, key, h, hasEdge, s.replica.Time())
}

// CheckCertificates rejects jobs with a route that references an unusable certificate.
func (s *Service) CheckCertificates(jobs []*api.Job) error {
	for _, j := range jobs {
		for _, claim := range j.RouteClaims() {
			if claim.TLS == "" || claim.TLS == api.RouteTLSOff {
				continue
			}
			key, err := s.keyring.ClusterKey()
			if err != nil {
				return err
			}
			name := api.QualifiedName(j.Namespace(), claim.TLS)
			if why := certificates.Unusable(s.replica.Snapshot(), key, name, claim.Host, s.replica.Time()); why != "" {
				path := []string{fmt.Sprintf("task %q", claim.Task), claim.Block, "tls"}
				message := wording.Reason(why)
				if reason.Has(why, reason.CertificateUnknown) {
					message += ". To use an automatic certificate (the default), remove the tls setting"
				}
				return view.ErrorInFile(api.CodeInvalid, j, &api.FieldError{Path: path, Err: errors.New(message)})
			}
		}
	}
	return nil
}

const (
	// ChallengeWait limits how long one stuck edge can delay a validation.
	ChallengeWait = 15 * time.Second
	challengePoll = 50 * time.Millisecond
)

// AwaitEdges implements certificates.ACMELoop.AwaitEdges. It also waits for edges that are ready but not connected,
// because all edges initially appear disconnected to a new leader.
func (s *Service) AwaitEdges(ctx context.Context) {
	deadline := time.Now().Add(ChallengeWait)
	recent := map[uint64]bool{} // other orders keep changing the set, so accept the current or any later version
	for {
		snapshot := s.replica.Snapshot()
		acknowledged, _ := s.connectedEdges(snapshot) // ctx is canceled if leadership is lost
		var behind []string
		for _, n := range snapshot.Edges() {
			if n.Status != api.NodeReady {
				continue
			}
			if set := s.CertificatesFor(snapshot, n.ID); set != nil {
				recent[set.Version] = true
			}
			if !recent[acknowledged[n.ID].Certificates] {
				behind = append(behind, n.Name)
			}
		}
		if len(behind) == 0 || !signal.Pause(ctx, challengePoll) {
			return
		}
		if time.Now().After(deadline) {
			s.logger.Warn("some edges have not received an ACME challenge; continuing without those edges",
				"nodes", brief.List(behind, 5))
			return
		}
	}
}

// CertificateMetrics summarizes the certificates that routes use. It omits host names, because all namespaces can read
// the metrics.
type CertificateMetrics struct {
	FirstExpiry time.Time // zero if there are no certificates
	Pending     int       // hosts for which Cube is trying to get or renew a certificate
}

// CertificateMetrics returns the current values.
func (s *Service) CertificateMetrics() (m CertificateMetrics) {
	snapshot := s.replica.Snapshot()
	edges := s.EdgeViews(snapshot)
	for _, h := range snapshot.TLSHosts() {
		c := s.CertificateStatus(snapshot, h, edges)
		if !c.NotAfter.IsZero() {
			m.FirstExpiry = api.Earliest(m.FirstExpiry, c.NotAfter)
		}
		if !c.Since.IsZero() || c.Code == reason.WaitingForEdge.Code() {
			m.Pending++
		}
	}
	return m
}
