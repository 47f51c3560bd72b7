package api

import (
	"strings"
	"testing"
)

func TestWhoIsAllowed(t *testing.T) {
	callers := strings.Fields("0.x.db.shop.ns 0.a.web.shop.ns 0.b.web.shop.ns 0.a.web 0.a.db 0.a.web.billing.ns")
	for want, list := range map[string]AllowList{
		"yyy---": nil,
		"y-----": {},
		"yyyy--": {AllowOwnNamespace, "default:web"},
		"yy----": {"web/a", "db"},
		"yyy--y": {"web", "billing:*"},
		"y--y--": {"default:web"},
		"y--yy-": {"default:*"},
		"y-y--y": {"shop:web/b", "billing:web/a"},
		"yyyyyy": {"*"},
	} {
		for i, name := range callers {
			caller, ok := ParseSlotName(name)
			if got := list.Allows("shop:db", caller); !ok || got != (want[i] == 'y') {
				t.Errorf("%#v allows %s: %t", list, name, got)
			}
			if entry := AllowEntry("shop:db", caller.Job); !(AllowList{entry}).Allows("shop:db", caller) {
				t.Errorf("the suggested entry %q doesn't allow %s", entry, name)
			}
		}
	}
}

func TestInvalidAllowEntries(t *testing.T) {
	for _, entry := range []string{"", "*:web", "*:*", "web/*", "web/", ":*", "a:b:c", "a:*/b", "db.shop"} {
		if (AllowList{entry}).validate() == nil {
			t.Errorf("%q is accepted", entry)
		}
	}
}
