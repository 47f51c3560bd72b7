package address

import (
	"net/netip"
	"testing"
)

func TestBookLearns(t *testing.T) {
	own := Of("10.0.0.1")
	b, chosen, public := Detected(own, Of(""), Record{}), Chosen(own), Detected(Of("192.0.2.9"), Of(""), Record{})
	for _, step := range []struct{ what, seen, reached, external, public string }{
		{"a neighbor", "10.0.0.1", "10.0.0.1", "", ""},
		{"addresses of no use", "2001:db8::1", "127.0.0.1", "", ""},
		{"a VPN", "100.64.0.1", "", "100.64.0.1", ""},
		{"the way out", "192.0.2.1", "", "192.0.2.1", ""},
		{"the way in", "", "192.0.2.1", "192.0.2.1", "192.0.2.1"},
		{"the VPN again", "100.64.0.1", "100.64.0.1", "192.0.2.1", "192.0.2.1"},
		{"a new public address", "192.0.2.2", "", "192.0.2.2", ""},
		{"another way in", "", "192.0.2.3", "192.0.2.3", "192.0.2.3"},
		{"another way out", "192.0.2.4", "", "192.0.2.3", "192.0.2.3"},
	} {
		for _, book := range []*Book{b, chosen, public} {
			book.SeenAt([]netip.Addr{Of(step.seen)})
			book.ReachedAt(Of(step.reached))
		}
		if b.External() != step.external || b.Public() != step.public {
			t.Fatalf("after %s: %+v", step.what, b.Record())
		}
		if got := chosen.External() + public.External(); got != "" {
			t.Fatalf("after %s, a chosen or public address gave way to %s", step.what, got)
		}
	}
	b.AnnounceSource()
	if b.External() != "192.0.2.4" || b.Record().Former != Of("192.0.2.3") {
		t.Errorf("in doubt: %+v", b.Record())
	}
	if got := Detected(Of("10.0.0.2"), Of("192.0.2.7"), b.Record()); got.External() != "" ||
		got.Public() != "192.0.2.7" {
		t.Errorf("after a move: %+v, public address %q", got.Record(), got.Public())
	}
}
