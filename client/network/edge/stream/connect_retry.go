package stream

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"cube/api"
	"cube/client/network/edge/table"
)

// holdTime is how long a client waits for a healthy instance. This is long enough to cover a quick restart.
const holdTime = 5 * time.Second

// target is a port of a service. Containers select it by number, while exposed ports select it by label.
type target struct {
	service string
	at      uint16
	label   string
	udp     bool
	caller  netip.Addr // the container that connects; invalid for exposed ports
}

func (t target) matches(port api.ServicePort) bool {
	if port.UDP != t.udp {
		return false
	}
	sameNumber := t.at != 0 && port.At == t.at
	return port.Label == t.label || sameNumber
}

// connect calls dial for each instance in turn until a call succeeds or holdTime has elapsed. The caller must release
// the backend.
func (p *Proxy) connect(ctx context.Context, t target, dial func(*table.Backend, api.ServicePort) error,
) (*table.Backend, error) {
	if t.service == "" {
		return nil, table.ErrNotFound
	}
	deadline := time.Now().Add(holdTime)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	service, err := p.config.Table.LookupFor(ctx, t.caller, t.service)
	if err != nil {
		return nil, err
	}
	ports := service.Spec().Ports
	i := slices.IndexFunc(ports, t.matches)
	if i < 0 {
		return nil, errNoPort
	}
	internal := t.label == "" // Only exposed ports select by label.
	request := table.Request{Port: ports[i].Label, Local: internal, Lost: internal, Deadline: deadline}
	for {
		backend, err := p.pick(ctx, service, t.caller, request)
		if err != nil {
			return nil, err
		}
		err = dial(backend, ports[i])
		if err == nil {
			return backend, nil
		}
		backend.Release()
		if ctx.Err() != nil {
			return nil, err
		}
		request.Tried = append(request.Tried, backend)
	}
}
