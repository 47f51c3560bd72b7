package fsm

import (
	"testing"

	"cube/api"
	"cube/api/reason"
)

// certificateStory returns a cluster in which the leader's loops have tried to overwrite users' changes with stale
// rows.
func certificateStory(t failer) *cluster {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	c.ok(&RenewCertificate{Host: "a.test"})
	c.ok(&UpdateACME{Account: &ACMEAccount{Directory: "https://ca.test/dir", SealedKey: []byte("account")},
		Hosts: []ACMEHost{{Host: "a.test", Current: &KeyPair{Chain: []byte("chain"), SealedKey: []byte("key")}}},
		Job:   "web", Event: reason.CertificateIssued.New("a.test")})
	c.ok(&SetRouteFailures{"web", []api.RouteFailure{{Route: "a.test", Cause: api.OutcomeError, Percent: 50}}})
	c.ok(&SetRouteFailures{Job: "web"})
	publishAndRemoveEdge(c)

	set := func(name, chain string, ifIndex uint64) uint64 {
		row := CustomCertificate{Name: name, KeyPair: KeyPair{Chain: []byte(chain)}}
		return c.ok(&SetCertificate{Certificate: row, IfIndex: ifIndex}).Index
	}
	replaced, deleted := set("replaced", "old", 0), set("deleted", "old", 0)
	set("replaced", "new", 0)
	c.ok(&DeleteCertificate{Name: "deleted"})
	set("replaced", "stale", replaced)
	set("deleted", "stale", deleted)
	return c
}

func TestCertificateLoopsKeepUsersChanges(t *testing.T) {
	s := certificateStory(t).m.Snapshot()
	if h := s.ACMEHost("a.test"); h.Requested == h.Handled {
		t.Error("the request for a renewal was lost")
	}
	if string(s.CustomCertificate("replaced").Chain) != "new" || s.CustomCertificate("deleted") != nil {
		t.Error("a stale update was applied")
	}
}

func TestCustomCertificateSizeIsLimited(t *testing.T) {
	s := newState()
	s.apply(1, &Command{Body: &InitCluster{ClusterID: "c"}})
	set := func(name string, size int) error {
		c := CustomCertificate{Name: name, KeyPair: KeyPair{Chain: make([]byte, size)}}
		return s.apply(s.index+1, &Command{Body: &SetCertificate{Certificate: c}}).Err
	}
	equal(t, "the first", set("a", maxCustomBytes), nil)
	equal(t, "its replacement", set("a", maxCustomBytes), nil)
	equal(t, "a full cluster", api.CodeOf(set("d:d", 1)), api.CodeConflict)
}

func TestAutomaticCertificateSizeIsLimited(t *testing.T) {
	m := New()
	apply := func(b Body) { equal(t, "error", m.Apply(m.Snapshot().Index()+1, &Command{Body: b}).Err, nil) }
	large := &KeyPair{Chain: make([]byte, maxAutomaticBytes/2)}
	apply(&InitCluster{ClusterID: "c"})
	apply(submitRouted("a:web", "a.test"))
	apply(&UpdateACME{Hosts: []ACMEHost{{Host: "a.test", Current: large}, {Host: "pending.test"}}})
	equal(t, "half full", m.Snapshot().CheckRoomForAutomatic(), nil)
	apply(&UpdateACME{Hosts: []ACMEHost{{Host: "unused.test", Current: large}}})
	equal(t, "a full cluster", api.CodeOf(m.Snapshot().CheckRoomForAutomatic()), api.CodeConflict)
}
