package session

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// stub returns fixed answers to nodes.
type stub struct {
	rpc.Peer // nil: nodes don't call these methods

	poll rpc.PollAnswer
}

func (s *stub) Register(context.Context, *rpc.Registration) (*rpc.RegistrationAnswer, error) {
	return &rpc.RegistrationAnswer{}, nil
}
func (s *stub) Poll(ctx context.Context, r *rpc.PollRequest) (*rpc.PollAnswer, error) {
	if r.Index == 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &s.poll, nil
}
func (s *stub) Report(ctx context.Context, r *rpc.Report) (*rpc.ReportAnswer, error) {
	return &rpc.ReportAnswer{Index: 12345, Spacing: time.Second}, nil
}

func (s *stub) AllocationSecrets(context.Context, *rpc.SecretQuery) (*rpc.SecretAnswer, error) {
	return &rpc.SecretAnswer{}, nil
}

func (s *stub) PurgedJobs(context.Context, *rpc.PurgeQuery) (*rpc.PurgeAnswer, error) {
	return &rpc.PurgeAnswer{}, nil
}

func (s *stub) ReportRoutes(context.Context, *rpc.RouteReport) (*struct{}, error) {
	return &struct{}{}, nil
}

func (s *stub) ReportRefusals(context.Context, *rpc.RefusalReport) (*rpc.RefusalAnswer, error) {
	return &rpc.RefusalAnswer{}, nil
}

func (s *stub) NeededImages(context.Context, *rpc.ImageQuery) (*rpc.ImageAnswer, error) {
	return &rpc.ImageAnswer{}, nil
}

func cpu() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// pair connects a node and a server over TCP.
func pair(b *testing.B, lis net.Listener, s *stub, over *sync.WaitGroup) (*Session, rpc.Dispatcher) {
	taken := make(chan *Session, 1)
	go func() {
		conn, err := lis.Accept()
		if err != nil {
			panic(err)
		}
		in, err := Accept(context.Background(), conn, nil)
		if err != nil {
			panic(err)
		}
		taken <- in.Session
	}()
	conn, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	dialled, err := Dial(b.Context(), conn, node)
	if err != nil {
		b.Fatal(err)
	}
	call := rpc.NewHandler(s, s, func(ctx context.Context) (api.Role, string) {
		h, _ := From(ctx)
		return h.Role, h.Sender
	})
	quiet := func() time.Duration { return 5 * time.Second } // as on a server with a thousand sessions
	in := <-taken
	over.Go(func() { in.Serve(b.Context(), Handler{Call: call, PingInterval: quiet}) })
	over.Go(func() { dialled.Serve(b.Context(), Handler{}) })
	return dialled, rpc.NewDispatcher(dialled.Call)
}

func BenchmarkExchange(b *testing.B) {
	for _, k := range []int{1, 20, 200} {
		s := &stub{}
		statuses := []model.AllocationStatus{}
		for i := range k {
			s.poll.Assignments = append(s.poll.Assignments,
				model.Assignment{ID: api.ID(1<<32 + i), Job: "job-0123", Version: 3, Task: "web", Slot: uint32(i),
					Phase: 1})
			statuses = append(statuses, model.AllocationStatus{ID: api.ID(1<<32 + i), Seq: 2, Phase: 3,
				StartedAt: 1700000000000})
		}
		s.poll.Specs = []rpc.JobSpec{{Job: "job-0123", Version: 3, Body: make([]byte, 600)}}
		s.poll.Servers = []string{"10.0.0.1:5556", "10.0.0.2:5556", "10.0.0.3:5556"}
		for _, what := range []string{"poll", "report"} {
			b.Run(fmt.Sprintf("%s-%d", what, k), func(b *testing.B) {
				lis, _ := net.Listen("tcp", "127.0.0.1:0")
				defer lis.Close()
				var over sync.WaitGroup
				const pairs = 64
				var all []*Session
				var ds []rpc.Dispatcher
				for range pairs {
					p, d := pair(b, lis, s, &over)
					all, ds = append(all, p), append(ds, d)
				}
				b.ReportAllocs()
				b.ResetTimer()
				before := cpu()
				var wg sync.WaitGroup
				for i := range pairs {
					n := b.N / pairs
					if i < b.N%pairs {
						n++
					}
					wg.Go(func() {
						for range n {
							var err error
							if what == "poll" {
								_, err = ds[i].Poll(b.Context(),
									&rpc.PollRequest{Node: node.Sender, Incarnation: 99999999999, Epoch: 1,
										Index: 12345, Seen: 12345})
							} else {
								_, err = ds[i].Report(b.Context(),
									&rpc.Report{Node: node.Sender, Incarnation: 99999999999, Statuses: statuses})
							}
							if err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				wg.Wait()
				b.ReportMetric(float64((cpu()-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
				b.StopTimer()
				for _, x := range all {
					x.Close()
				}
				over.Wait()
			})
		}
	}
}

// BenchmarkQuiet reports the CPU time of idle sessions, per session and second, for both sides.
func BenchmarkQuiet(b *testing.B) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer lis.Close()
	const sessions, lasts = 1000, 5 * time.Second
	var over sync.WaitGroup
	var all []*Session
	for range sessions {
		s, _ := pair(b, lis, &stub{}, &over)
		all = append(all, s)
	}
	for b.Loop() {
		before := cpu()
		<-time.After(lasts)
		b.ReportMetric(float64((cpu()-before).Nanoseconds())/sessions/lasts.Seconds(), "cpu-ns/session/s")
	}
	for _, s := range all {
		s.Close()
	}
	over.Wait()
}

func (s *stub) TunnelPeers(context.Context, *rpc.PeersRequest) (*rpc.PeersUpdate, error) {
	return nil, errors.ErrUnsupported
}

func (s *stub) Follow(context.Context, *rpc.FollowRequest) (*rpc.RoutingUpdate, error) {
	return &rpc.RoutingUpdate{}, nil
}
