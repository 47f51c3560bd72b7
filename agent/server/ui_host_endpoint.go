package server

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"cube/agent/server/certificates"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/seal"
)

// edgeKeyLabel is the label used to seal an edge's node ID, which produces api.UIBackend.Key.
const edgeKeyLabel = "edge key"

// SetUIHost implements api.UIHosts.
func (s *Server) SetUIHost(_ context.Context, u api.UIHost, w api.WriteMeta) (*api.UIHost, error) {
	if err := cmp.Or(u.Complete(), s.checkWrite(w)); err != nil {
		return nil, err
	}
	if u.Certificate != "" {
		key, err := s.clusterKey()
		if err != nil {
			return nil, err
		}
		if why := certificates.Unusable(s.machine.Snapshot(), key, u.Certificate, u.Host, time.Now()); why != "" {
			return nil, api.Errorf(api.CodeInvalid, "%s", wording.Reason(why))
		}
	}
	w = about(w, u.Host, auditFields("certificate", u.Certificate))
	if _, err := s.proposer.apply(&fsm.SetUIHost{UIHost: u}, userOrigin(w)); err != nil {
		return nil, err
	}
	return &u, nil
}

// uiRouteView describes the route to the UI. The UI host must be configured.
func (s *Server) uiRouteView(snapshot *fsm.Snapshot, edges []api.EdgeView) *api.RouteView {
	ui := snapshot.UIHost()
	v := &api.RouteView{Name: ui.Host, UI: true, Route: &api.Route{Host: ui.Host, TLS: ui.Certificate}, Edges: edges,
		Problem:     wording.EdgeProblem(edges),
		Certificate: s.certificateStatus(snapshot, fsm.TLSHost{Host: ui.Host, Certificate: ui.Certificate}, edges)}
	// Unlike other routes, the UI doesn't fall back to HTTP while it has no certificate.
	if i := slices.IndexFunc(edges, servesHTTPS); i >= 0 {
		v.URL = routeURL(v.Route, "https", edges[i].HTTPSPort, 443)
	}
	return v
}

// uiURL returns the value of api.IssuedToken.UI.
func (s *Server) uiURL(snapshot *fsm.Snapshot) string {
	if snapshot.UIHost().Host == "" {
		return ""
	}
	return s.uiRouteView(snapshot, s.edgeViews(snapshot)).URL
}

// withUIBackend returns a copy of set that also lets the given edge serve the UI's host.
func (s *Server) withUIBackend(set api.CertificateSet, key *seal.Key, nodeID string) *api.CertificateSet {
	set.UI = &api.UIBackend{Servers: s.serverAddresses(), Pin: s.RootPin(),
		Key: base64.RawURLEncoding.EncodeToString(key.SealDeterministic(edgeKeyLabel, []byte(nodeID)))}
	slices.Sort(set.UI.Servers)
	sum := fnv.New64a()
	fmt.Fprintln(sum, set.Version, *set.UI)
	set.Version = sum.Sum64() | 1 // 0 means none
	return &set
}

// UIHostFor returns the UI's host name if edgeKey belongs to a node that may serve it, and "" otherwise.
func (s *Server) UIHostFor(edgeKey string) string {
	key, err := s.clusterKey()
	sealed, invalid := base64.RawURLEncoding.DecodeString(edgeKey)
	if err != nil || invalid != nil {
		return ""
	}
	snapshot := s.machine.Snapshot()
	if nodeID, err := key.Open(edgeKeyLabel, sealed); err != nil || !snapshot.EdgeAllowed(string(nodeID)) {
		return ""
	}
	return snapshot.UIHost().Host
}
