package routing

import (
	"encoding/binary"

	"cube/internal/model"
)

// mix adds a value to a hash, using the SplitMix64 finalizer. Unlike hash/maphash, it gives the same result on every
// server.
func mix(hash, value uint64) uint64 {
	x := (hash ^ value) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func mixString(hash uint64, s string) uint64 {
	for i := range len(s) {
		hash = mix(hash, uint64(s[i]))
	}
	return mix(hash, uint64(len(s)))
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// versionOf returns the value of model.Service.Version.
func versionOf(s *model.Service) uint64 {
	h := mixString(mixString(mixString(0, s.Task), s.FullName()), string(s.Address.AsSlice()))
	h = mix(h, bit(s.Together))
	for _, p := range s.Ports {
		h = mix(mixString(h, p.Label), uint64(p.At)<<2|bit(p.UDP)<<1|bit(p.CloseUnhealthy))
		h = mix(h, uint64(len(p.Allow))<<1|bit(p.Allow != nil))
		for _, entry := range p.Allow {
			h = mixString(h, entry)
		}
	}
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		address := e.Address.As16()
		h = mix(mix(h, uint64(e.ID)), e.Version<<2|bit(e.Unprotected)<<1|bit(e.Unnamed))
		h = mix(mix(h, binary.BigEndian.Uint64(address[:])), binary.BigEndian.Uint64(address[8:]))
		h = mix(h, uint64(e.Slot)<<32|uint64(e.State)<<16|uint64(e.Distance)<<8|bit(e.Canary)<<1|bit(e.Alias.IsValid()))
		for _, port := range e.Ports {
			h = mix(h, uint64(port))
		}
	}
	return max(h, 1)
}
