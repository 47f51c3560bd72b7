package server

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"cube/agent/server/certificates"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/seal"
)

// ListCertificates implements api.Certificates.
func (s *Server) ListCertificates(ctx context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.Certificate]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableCertificates}, fsm.WatchKey{Table: fsm.TableRoutes}),
		get: func(snapshot *fsm.Snapshot) (out []*api.Certificate, _ error) {
			key, err := s.clusterKey()
			if err != nil {
				return nil, err
			}
			for c := range snapshot.CustomCertificates() {
				if strings.HasPrefix(c.Name, q.Prefix) &&
					api.PermissionsFrom(ctx).Allows(api.CapSecretUse, api.NamespaceOf(c.Name)) {
					out = append(out, certificateView(snapshot, key, c))
				}
			}
			return out, nil
		},
	})
}

func certificateView(snapshot *fsm.Snapshot, key *seal.Key, c *fsm.CustomCertificate) *api.Certificate {
	problem := cmp.Or(certificates.Unusable(snapshot, key, c.Name, "", time.Now()), c.Problem)
	return &api.Certificate{Name: c.Name, CertificateInfo: c.CertificateInfo, CertificateSecrets: c.CertificateSecrets,
		SetAt: c.SetAt, SetBy: c.SetBy, UsedBy: snapshot.HostsUsing(c.Name), Problem: wording.Reason(problem)}
}

// SetCertificate implements api.Certificates.
func (s *Server) SetCertificate(_ context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	name, err := api.CheckCertificateName(name)
	if err := cmp.Or(err, s.checkWrite(w)); err != nil {
		return nil, err
	}
	key, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	c, err := certificates.NewCustom(name, r, s.currentSecret, key, time.Now())
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "%s", err)
	}
	if _, err := s.proposer.apply(&fsm.SetCertificate{Certificate: *c}, userOrigin(w)); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	return certificateView(snapshot, key, cmp.Or(snapshot.CustomCertificate(name), c)), nil
}

// currentSecret implements certificates.SecretReader.
func (s *Server) currentSecret(name string) ([]byte, error) {
	key, err := s.clusterKey()
	if err != nil {
		return nil, err
	}
	c, err := findSecret(s.machine.Snapshot(), name)
	if err != nil {
		return nil, err
	}
	return openSecret(key, c.Name, &c.Versions[0])
}

// DeleteCertificate implements api.Certificates.
func (s *Server) DeleteCertificate(_ context.Context, name string, w api.WriteMeta) error {
	name, err := api.CheckCertificateName(name)
	if err := cmp.Or(err, s.checkWrite(w)); err != nil {
		return err
	}
	_, err = s.proposer.apply(&fsm.DeleteCertificate{Name: name}, userOrigin(w))
	return err
}

// RenewCertificate implements api.Certificates.
func (s *Server) RenewCertificate(ctx context.Context, host string, w api.WriteMeta) error {
	if err := s.checkWrite(w); err != nil {
		return err
	}
	hosts, permissions := s.machine.Snapshot().TLSHosts(), api.PermissionsFrom(ctx)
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
	if why := s.cfg.ACME.Ineligible(hosts[i].Host); why != "" {
		return api.Errorf(api.CodeConflict, "%s", wording.Reason(why))
	}
	_, err := s.proposer.apply(&fsm.RenewCertificate{Host: hosts[i].Host}, userOrigin(w))
	return err
}

// SetEdgePermission implements api.Certificates.
func (s *Server) SetEdgePermission(_ context.Context, id string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	return s.writeNode(id, w, func(node string) fsm.Body {
		return &fsm.SetEdgePermission{Node: node, Allowed: r.Allowed}
	})
}

// certificateStatus describes a host's certificate. The result is empty while this server is still joining.
func (s *Server) certificateStatus(snapshot *fsm.Snapshot, h fsm.TLSHost, edges []api.EdgeView) *api.CertificateStatus {
	key, err := s.clusterKey()
	if err != nil {
		return &api.CertificateStatus{}
	}
	hasEdge := slices.ContainsFunc(edges, func(e api.EdgeView) bool { return !e.Denied && e.Status != api.EdgeDown })
	return s.cfg.ACME.Status(snapshot, key, h, hasEdge, time.Now())
}
