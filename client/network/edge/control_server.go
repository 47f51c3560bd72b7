package edge

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"slices"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// serveControl handles the agent's requests until the process exits.
func (p *process) serveControl(l *net.UnixListener) {
	for {
		conn, err := l.AcceptUnix()
		if err != nil { // probably out of file descriptors
			p.log.Warn("failed to accept a connection from the agent", "error", err)
			signal.Pause(context.Background(), heartbeatInterval)
			continue
		}
		go func() {
			defer conn.Close()
			if err := p.answer(conn); err != nil {
				p.log.Debug("agent connection closed", "error", err)
			}
		}()
	}
}

func (p *process) answer(conn *net.UnixConn) error {
	var r request
	if err := json.NewDecoder(conn).Decode(&r); err != nil {
		return err
	}
	out := json.NewEncoder(conn)
	switch r.Method {
	case methodWatch:
		return p.streamStatus(out)
	case methodTable:
		return out.Encode(savedTable{Update: p.table.Contents(), Network: p.network.Load()})
	case methodRequests:
		return out.Encode(requestTotals{ByService: p.table.RequestTotals(r.Services)})
	case methodTraffic:
		return out.Encode(p.takeTraffic())
	case methodRefusals:
		return out.Encode(refusalList{p.streams.Refusals().Await(p.whileConnected(conn))})
	case methodFailing, methodSamples:
		return out.Encode(p.outcomes(conn, &r))
	case methodChanges:
		return out.Encode(rpc.RoutingUpdate{Services: p.table.ChangesFor(r.Followed)})
	case methodPaths:
		return out.Encode(p.paths(r.Job))
	case methodAccessLog:
		return out.Encode(p.accessLog(r.AccessLog))
	case methodSockets:
		return sendSockets(conn, p.sockets.open())
	case methodCheck:
		p.socketFileChanged.Notify()
	case methodNetwork:
		if err := p.setNetwork(r.Network); err != nil {
			return out.Encode(err.Error())
		}
		return out.Encode("")
	case methodApply:
		p.apply(r.Update)
	}
	current, _, _ := p.status()
	return out.Encode(current)
}

// whileConnected returns a context that ends when the agent hangs up, or the process stops accepting connections.
func (p *process) whileConnected(conn net.Conn) context.Context {
	ctx, cancel := context.WithCancel(p.accepting)
	go func() { // ends when the caller closes conn
		defer cancel()
		_, _ = io.Copy(io.Discard, conn)
	}()
	return ctx
}

func (p *process) streamStatus(out *json.Encoder) error {
	heartbeat := time.NewTicker(heartbeatInterval)
	defer heartbeat.Stop()
	p.watchers.Add(1)
	defer p.watchers.Add(-1)
	stopped := p.stopped.Done()
	message, requested, portsChanged := p.status()
	reported := message
	for {
		if err := out.Encode(message); err != nil {
			return err
		}
		select {
		case <-heartbeat.C:
			p.table.Ingress() // If the table is deadlocked, this blocks and the heartbeats stop.
			if slices.Equal(p.table.Shortages.Recent(), reported.Shortages) {
				message = nil // Nothing has changed, so send a heartbeat.
				continue
			}
		case <-stopped:
			stopped = nil
		case <-requested:
		case <-portsChanged:
		}
		message, requested, portsChanged = p.status()
		reported = message
	}
}

// status returns the current status, and channels that are closed when it changes for any reason other than an update.
func (p *process) status() (_ *status, requested, portsChanged <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fixed.Sequence++
	s := p.fixed
	s.Stopping = p.wantsSuccessor()
	subscription, requested := p.table.Subscription()
	s.Subscription = *subscription
	s.PortErrors, portsChanged = p.streams.PortErrors()
	s.Shortages = p.table.Shortages.Recent()
	return &s, requested, portsChanged
}
