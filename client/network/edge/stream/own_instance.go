package stream

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"cube/api"
	"cube/client/network/edge/table"
	"cube/internal/model"
)

// callerRecheck is how often a waiting connection chooses again between its caller's slot and the whole service.
const callerRecheck = 500 * time.Millisecond

// SetCallers maps the addresses of the node's containers to the names of their slots. The proxy keeps the map.
func (p *Proxy) SetCallers(callers map[netip.Addr]string) {
	p.callers.Store(&callers)
	p.Enforce()
}

// pick is like service.Pick, except that an instance reaches itself while its own service has no usable instance.
// Otherwise, a program that connects to its own name during startup could never become healthy.
func (p *Proxy) pick(ctx context.Context, service *table.Service, caller netip.Addr, r table.Request,
) (*table.Backend, error) {
	if !caller.IsValid() {
		return service.Pick(ctx, r)
	}
	deadline := r.Deadline
	for {
		from := service
		if slot := p.slotOf(caller, service.Spec()); slot != "" && !service.Usable(r.Port) {
			if own, err := p.config.Table.Lookup(ctx, slot); err == nil {
				from = own
			}
		}
		r.Deadline = api.Earliest(deadline, time.Now().Add(callerRecheck))
		backend, err := from.Pick(ctx, r)
		if !errors.Is(err, table.ErrNoInstance) || !time.Now().Before(deadline) {
			return backend, err
		}
	}
}

// slotOf returns the name of the caller's slot if the caller is an instance of the service, and "" otherwise.
func (p *Proxy) slotOf(caller netip.Addr, service *model.Service) string {
	callers := p.callers.Load()
	name := api.ServiceName(service.Job, service.Task)
	if callers == nil || service.Slot != nil { // A slot's name never leads to another slot.
		return ""
	}
	slot := (*callers)[caller]
	if _, task, _ := strings.Cut(slot, "."); task != name {
		return ""
	}
	return slot
}
