package ingress

import (
	"context"
	"encoding/base64"
	"fmt"
	"hash/fnv"
	"slices"

	"cube/agent/server/network/certificates"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
)

// edgeKeyLabel is the label used to seal an edge's node ID, which produces model.UIBackend.Key.
const edgeKeyLabel = "edge key"

func (s *Service) tryUIHost(ctx context.Context, old, next *api.Settings) error {
	u, snapshot := next.UI, s.replica.Snapshot()
	if u == old.UI || u.Host == "" {
		return nil
	}
	if err := checkFirstRoute(ctx, snapshot, nil); err != nil {
		return fmt.Errorf("ui: %w", err)
	}
	if u.Certificate == "" {
		return nil
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return err
	}
	if why := certificates.Unusable(snapshot, key, u.Certificate, u.Host, s.replica.Time()); why != "" {
		return fmt.Errorf("ui: %s", wording.Reason(why))
	}
	return nil
}

// uiRouteView describes the route to the UI. The UI host must be configured.
func (s *Service) uiRouteView(snapshot *fsm.Snapshot, edges []api.EdgeView) *api.RouteView {
	ui := snapshot.UIHost()
	v := &api.RouteView{Name: ui.Host, UI: true, Route: &api.Route{Host: ui.Host, TLS: ui.Certificate}, Edges: edges,
		Problem:     edgeProblem(snapshot, &api.Route{Host: snapshot.UIHost().Host}, edges),
		Certificate: s.CertificateStatus(snapshot, fsm.TLSHost{Host: ui.Host, Certificate: ui.Certificate}, edges)}
	// Unlike other routes, the UI doesn't fall back to HTTP while it has no certificate.
	if i := slices.IndexFunc(edges, servesHTTPS); i >= 0 {
		v.URL = routeURL(v.Route, "https", edges[i].HTTPSPort, 443)
	}
	return v
}

// UIURL returns the value of api.IssuedToken.UI.
func (s *Service) UIURL(snapshot *fsm.Snapshot) string {
	if snapshot.UIHost().Host == "" {
		return ""
	}
	return s.uiRouteView(snapshot, s.EdgeViews(snapshot)).URL
}

// withUIBackend returns a copy of set that also lets the given edge serve the UI's host.
func (s *Service) withUIBackend(set rpc.CertificateSet, key *seal.Key, nodeID string) *rpc.CertificateSet {
	set.UI = &model.UIBackend{Servers: s.replica.ServerAddresses(), Pin: s.keyring.RootPin(),
		Key: base64.RawURLEncoding.EncodeToString(key.SealDeterministic(edgeKeyLabel, []byte(nodeID)))}
	slices.Sort(set.UI.Servers)
	sum := fnv.New64a()
	fmt.Fprintln(sum, set.Version, *set.UI)
	set.Version = sum.Sum64() | 1 // 0 means none
	return &set
}

// UIHostFor returns the UI's host name if edgeKey belongs to a node that may serve it, and "" otherwise.
func (s *Service) UIHostFor(edgeKey string) string {
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return ""
	}
	sealed, err := base64.RawURLEncoding.DecodeString(edgeKey)
	if err != nil {
		return ""
	}
	snapshot := s.replica.Snapshot()
	if nodeID, err := key.Open(edgeKeyLabel, sealed); err != nil || !snapshot.EdgeAllowed(string(nodeID)) {
		return ""
	}
	return snapshot.UIHost().Host
}
