package rpc

import (
	"encoding/json"
	"errors"
	"net/netip"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

// maxServiceName is large enough for the longest DNS name, even if each of its bytes is escaped.
const maxServiceName = 1024

func encodeFollowRequest(f *FollowRequest) []byte {
	w := newLayoutWriter(96 + 40*len(f.Names))
	w.String(f.Node)
	w.Uvarint(f.Incarnation)
	w.Uvarint(uint64(f.Epoch))
	w.Uvarint(f.Index)
	w.Bool(f.Edge)
	w.Uvarint(f.Ingress)
	w.Uvarint(f.Certificates)
	w.Uvarint(uint64(len(f.Names)))
	for _, n := range f.Names {
		w.String(n.Name)
		w.hash(n.Version)
	}
	return w.B
}

func decodeFollowRequest(b []byte) (*FollowRequest, error) {
	r := newLayoutReader(b)
	f := &FollowRequest{Node: r.String(), Incarnation: r.Uvarint(), Subscription: Subscription{
		Epoch: r.Uvarint32(), Index: r.Uvarint(), Edge: r.Bool(), Ingress: r.Uvarint(), Certificates: r.Uvarint()}}
	f.Names = wire.Slice[FollowedName](r.Count(9))
	for i := range f.Names {
		f.Names[i] = FollowedName{Name: r.String(), Version: r.hash()}
		if len(f.Names[i].Name) > maxServiceName {
			r.Fail("service name must not exceed %d bytes", maxServiceName)
		}
	}
	return f, r.done()
}

// encodeRoutingUpdate encodes an update. It uses JSON for the ingress and the certificates, since they rarely change
// and only edge nodes receive them.
func encodeRoutingUpdate(u *RoutingUpdate) ([]byte, error) {
	w := newLayoutWriter(32 + 256*len(u.Services))
	w.Uvarint(uint64(u.Epoch))
	w.Uvarint(u.Index)
	w.Uvarint(uint64(len(u.Services)))
	for _, s := range u.Services {
		w.service(s)
	}
	err := errors.Join(writeOptional(w, u.Ingress), writeOptional(w, u.Certificates))
	return w.B, err
}

func decodeRoutingUpdate(b []byte) (*RoutingUpdate, error) {
	r := newLayoutReader(b)
	u := &RoutingUpdate{Epoch: r.Uvarint32(), Index: r.Uvarint()}
	u.Services = wire.Slice[*model.Service](r.Count(14))
	for i := range u.Services {
		u.Services[i] = r.service()
	}
	u.Ingress = readOptional[model.Ingress](r)
	u.Certificates = readOptional[CertificateSet](r)
	return u, r.done()
}

func (w *layoutWriter) service(s *model.Service) {
	w.String(s.Name)
	w.hash(s.Version)
	w.Bool(s.Missing)
	w.String(s.Job)
	w.String(s.Task)
	w.Bytes(s.Address.AsSlice())
	w.Bool(s.Together)
	w.Bool(s.Slot != nil)
	if s.Slot != nil {
		w.Varint(int64(*s.Slot))
	}
	w.Uvarint(uint64(len(s.Ports)))
	for _, p := range s.Ports {
		w.String(p.Label)
		w.Uint16(p.At)
		w.Bool(p.UDP)
		w.Bool(p.CloseUnhealthy)
		w.allowList(p.Allow)
	}
	w.Uvarint(uint64(len(s.Endpoints)))
	last := api.ID(0)
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		w.Varint(int64(e.ID - last))
		last = e.ID
		w.Uvarint(uint64(e.Slot))
		w.Bytes(e.Address.AsSlice())
		w.Bytes(e.Alias.AsSlice())
		w.Uint8(uint8(e.State))
		w.Uint8(uint8(e.Distance))
		w.Bool(e.Canary)
		w.Bool(e.Unnamed)
		w.Bool(e.Unprotected)
		w.Uvarint(e.Version)
		w.Uvarint(uint64(len(e.Ports)))
		for _, port := range e.Ports {
			w.Uint16(port)
		}
	}
}

func (r *layoutReader) service() *model.Service {
	s := &model.Service{Name: r.String(), Version: r.hash(), Missing: r.Bool(), Job: r.String(), Task: r.String()}
	s.Address = r.address()
	s.Together = r.Bool()
	if r.Bool() {
		s.Slot = new(int(r.Varint()))
	}
	s.Ports = wire.Slice[api.ServicePort](r.Count(5))
	for i := range s.Ports {
		s.Ports[i] = api.ServicePort{Label: r.String(), At: r.Uint16(), UDP: r.Bool(), CloseUnhealthy: r.Bool(),
			Allow: r.allowList()}
	}
	s.Endpoints = wire.Slice[model.Endpoint](r.Count(8))
	last := api.ID(0)
	for i := range s.Endpoints {
		last += api.ID(r.Varint())
		e := model.Endpoint{ID: last, Slot: r.Uvarint32(), Address: r.address(), Alias: r.address(),
			State: model.EndpointState(r.Uint8()), Distance: model.Distance(r.Uint8()), Canary: r.Bool(),
			Unnamed: r.Bool(), Unprotected: r.Bool()}
		e.Version = r.Uvarint()
		e.Ports = wire.Slice[uint16](r.Count(2))
		for k := range e.Ports {
			e.Ports[k] = r.Uint16()
		}
		s.Endpoints[i] = e
	}
	return s
}

func (w *layoutWriter) allowList(l api.AllowList) {
	w.Bool(l != nil)
	if l != nil {
		w.Uvarint(uint64(len(l)))
	}
	for _, entry := range l {
		w.String(entry)
	}
}

func (r *layoutReader) allowList() api.AllowList {
	if !r.Bool() {
		return nil
	}
	l := make(api.AllowList, r.Count(1))
	for i := range l {
		l[i] = r.String()
	}
	return l
}

func (r *layoutReader) address() netip.Addr {
	address, _ := netip.AddrFromSlice(r.Bytes())
	return address
}

// hash writes 8 bytes. As a varint, a hash would take 9 or 10.
func (w *layoutWriter) hash(h uint64) {
	w.Uint32(uint32(h))
	w.Uint32(uint32(h >> 32))
}

func (r *layoutReader) hash() uint64 { return uint64(r.Uint32()) | uint64(r.Uint32())<<32 }

func writeOptional[T any](w *layoutWriter, v *T) (err error) {
	var b []byte
	if v != nil {
		b, err = json.Marshal(v)
	}
	w.Bytes(b)
	return err
}

func readOptional[T any](r *layoutReader) (v *T) {
	if b := r.Bytes(); b != nil {
		if err := json.Unmarshal(b, &v); err != nil {
			r.Fail("%w", err)
		}
	}
	return v
}
