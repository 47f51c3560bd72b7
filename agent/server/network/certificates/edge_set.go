package certificates

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"sync"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
)

// EdgeSets builds and caches the certificate sets that a server sends to edges. The zero value is ready to use and is
// safe for concurrent use.
type EdgeSets struct {
	mu               sync.Mutex
	builtFrom        setInputs
	full, restricted *rpc.CertificateSet
}

type setInputs struct {
	clusterKey                    *seal.Key
	epoch                         uint32
	routes, certificates, secrets uint64
}

// Get returns the certificate set for an edge. Without permission, an edge only gets the challenges, which are not
// secret. The version is a hash of the contents, so it is the same on all servers. The caller must not modify the
// result. a must have the snapshot's settings.
func (e *EdgeSets) Get(snapshot *fsm.Snapshot, a *Authority, clusterKey *seal.Key,
	allowed bool) *rpc.CertificateSet {
	inputs := setInputs{clusterKey, snapshot.Epoch(), snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableRoutes}),
		snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableCertificates}),
		snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableSecrets})}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.builtFrom != inputs {
		e.builtFrom = inputs
		e.full = withVersion(a.buildSet(snapshot, clusterKey))
		e.restricted = withVersion(&rpc.CertificateSet{Challenges: e.full.Challenges, Denied: true})
	}
	if allowed {
		return e.full
	}
	return e.restricted
}

// buildSet builds the certificate set for an edge. It includes expired certificates. Without a certificate, the edges
// would fall back to serving the host over plain HTTP.
func (a *Authority) buildSet(snapshot *fsm.Snapshot, clusterKey *seal.Key) *rpc.CertificateSet {
	set := &rpc.CertificateSet{Passwords: routePasswords(snapshot, clusterKey),
		HTTPSOnly: a.httpsOnlyHosts(snapshot)}
	position := map[string]int{}
	add := func(host, label string, pair *fsm.KeyPair) {
		if i, ok := position[label]; ok {
			set.Certificates[i].Hosts = append(set.Certificates[i].Hosts, host)
		} else if key, err := clusterKey.Open(label, pair.SealedKey); err == nil {
			position[label] = len(set.Certificates)
			set.Certificates = append(set.Certificates,
				rpc.ServedCertificate{Hosts: []string{host}, Chain: pair.Chain, Key: key})
		}
	}
	for _, h := range servedHosts(snapshot) {
		if h.Certificate != "" {
			if c := snapshot.CustomCertificate(h.Certificate); c != nil && c.Covers(h.Host) {
				add(h.Host, customLabel+c.Name, &c.KeyPair)
			}
			continue
		}
		ordered := a.Covering(h).Host
		row := snapshot.ACMEHost(ordered)
		if row.Current != nil {
			add(h.Host, hostLabel+ordered, row.Current)
		}
		if c := row.Progress.Challenge; c != nil {
			set.Challenges = append(set.Challenges, *c)
		}
	}
	return set
}

// servedHosts adds the hosts of stopped jobs to TLSHosts. Their certificates aren't renewed, but a browser needs one to
// show the error page.
func servedHosts(snapshot *fsm.Snapshot) []fsm.TLSHost {
	hosts, taken := snapshot.TLSHosts(), map[string]bool{}
	for r := range snapshot.Routes() {
		taken[r.Host] = true
	}
	for _, r := range snapshot.StoppedRoutes() {
		if !r.UsesTLS() {
			continue
		}
		if !taken[r.Host] && !taken[api.WildcardFor(r.Host)] {
			taken[r.Host] = true
			hosts = append(hosts, fsm.TLSHostOf(r.Job, &r.Route))
		}
	}
	return hosts
}

func withVersion(set *rpc.CertificateSet) *rpc.CertificateSet {
	sum := sha256.New()
	fmt.Fprintln(sum, set.Denied, set.Challenges, set.Passwords, set.HTTPSOnly)
	for _, c := range set.Certificates {
		fmt.Fprintln(sum, c.Hosts)
		sum.Write(c.Chain)
	}
	set.Version = binary.BigEndian.Uint64(sum.Sum(nil)) | 1 // 0 means none
	return set
}

// allowedEdges returns the ready edge nodes that may receive private keys.
func allowedEdges(snapshot *fsm.Snapshot) (edges []*api.Node) {
	for _, n := range snapshot.Edges() {
		if !n.Edge.Local && n.Status == api.NodeReady && snapshot.EdgeAllowed(n.ID) {
			edges = append(edges, n)
		}
	}
	return edges
}
