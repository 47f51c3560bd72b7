package model

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"cube/api"
)

// RefusedTarget is what an instance has failed to reach.
type RefusedTarget struct {
	Kind api.RefusalKind
	Name string
	Port uint16 `json:",omitempty"`
	UDP  bool   `json:",omitempty"`
}

// Valid reports whether the kind is known and the name is safe to show.
func (t RefusedTarget) Valid() bool {
	const maxName = 253 // as in DNS
	switch t.Kind {
	case api.RefusedAddress, api.RefusedMetadata:
		address, err := netip.ParseAddr(t.Name)
		return err == nil && address.Zone() == ""
	case api.RefusedPort, api.RefusedNeighbor, api.UnresolvedWord, api.UnresolvedName:
		// No service has an underscore, but the names in Compose files do, so it is a likely mistake.
		invalid := func(label string) bool { return api.CheckName(strings.ReplaceAll(label, "_", "-")) != nil }
		return len(t.Name) <= maxName && !slices.ContainsFunc(strings.Split(t.Name, "."), invalid)
	}
	return false
}

// Refusal counts an instance's failed attempts to reach one target, since its node last reported them.
type Refusal struct {
	Caller api.SlotName
	RefusedTarget
	Count uint32
	Age   time.Duration // time since the latest attempt
}
