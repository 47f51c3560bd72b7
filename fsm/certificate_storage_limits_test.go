package fsm

import (
	"testing"

	"cube/api"
)

func TestCustomCertificateSizeIsLimited(t *testing.T) {
	s := newState()
	s.apply(1, &Command{Body: &InitCluster{ClusterID: "c"}})
	set := func(name string, size int) error {
		c := CustomCertificate{Name: name, KeyPair: KeyPair{Chain: make([]byte, size)}}
		return s.apply(s.index+1, &Command{Body: &SetCertificate{Certificate: c}}).Err
	}
	equal(t, "the first", set("a", maxNamespaceCustomBytes), nil)
	equal(t, "a full namespace", api.CodeOf(set("x", 1)), api.CodeConflict)
	for _, name := range []string{"b:b", "c:c", "a"} {
		equal(t, name, set(name, maxNamespaceCustomBytes), nil)
	}
	equal(t, "a full cluster", api.CodeOf(set("d:d", 1)), api.CodeConflict)
}

func TestAutomaticCertificateSizeIsLimited(t *testing.T) {
	m := New()
	apply := func(b Body) { equal(t, "error", m.Apply(m.Snapshot().Index()+1, &Command{Body: b}).Err, nil) }
	large := &KeyPair{Chain: make([]byte, maxNamespaceAutomaticBytes)}
	apply(&InitCluster{ClusterID: "c"})
	apply(submitRouted("a:web", "a.test"))
	apply(&UpdateACME{Hosts: []ACMEHost{{Host: "a.test", Current: large}, {Host: "pending.test"}}})
	equal(t, "a full namespace", api.CodeOf(m.Snapshot().CheckRoomForAutomatic("a")), api.CodeConflict)
	equal(t, "another namespace", m.Snapshot().CheckRoomForAutomatic("b"), nil)
	apply(&UpdateACME{Hosts: []ACMEHost{{Host: "unused.test", Current: large}}})
	equal(t, "a full cluster", api.CodeOf(m.Snapshot().CheckRoomForAutomatic("b")), api.CodeConflict)
}
