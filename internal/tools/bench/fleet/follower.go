package fleet

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client"
	"cube/client/core/link"
	"cube/internal/protocol/rpc"
)

// Following describes which service names the nodes follow.
type Following struct {
	Steady, Churning               []string
	SteadyPerNode, ChurningPerNode int // chosen at random
	Edges                          int // number of nodes that are edges; each follows up to edgeNames of each kind
}

const edgeNames = 200

// Arrivals records when changes reached one kind of node.
type Arrivals struct {
	// Healthy holds the delays between an instance first reporting healthy and a follower receiving its endpoint.
	Healthy []time.Duration
	// Emptied maps each name to the times at which followers lost its last endpoint, in Unix nanoseconds.
	Emptied map[string][]int64
	Updates int
}

// FollowStats is the result of Fleet.TakeArrivals.
type FollowStats struct {
	Edges, Nodes   Arrivals
	Reports, Polls int // the calls that carried statuses or assignments
}

// followers holds the routing tables of all nodes. Running nodes share no lock, on which an edge would have to queue
// behind thousands of others.
type followers struct {
	mu  sync.Mutex // guards all
	all []*follower

	recording      atomic.Bool
	healthyAt      sync.Map // time.Time by api.ID
	reports, polls atomic.Int64
}

// follower is a minimal routing table, because thousands of real routing tables would need more CPU than the servers.
type follower struct {
	*followers
	started chan struct{} // closed by followers.start

	mu        sync.Mutex // guards the fields below
	sub       rpc.Subscription
	endpoints map[string][]api.ID
	arrivals  Arrivals
}

// attach sets up node i to follow service names.
func (fs *followers) attach(cfg *client.Config, following *Following, i int) {
	f := &follower{followers: fs, endpoints: map[string][]api.ID{}, started: make(chan struct{})}
	f.sub.Edge = i < following.Edges
	r := rand.New(rand.NewPCG(uint64(i), 0))
	pick := func(names []string, n int) {
		if f.sub.Edge {
			n = edgeNames
		}
		for _, k := range r.Perm(len(names))[:min(n, len(names))] {
			f.sub.Names = append(f.sub.Names, rpc.FollowedName{Name: names[k]})
		}
	}
	pick(following.Churning, following.ChurningPerNode)
	pick(following.Steady, following.SteadyPerNode)
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.all = append(fs.all, f)
	cfg.Edge, cfg.EdgeProcess = f, f
	connect := cfg.Connect
	cfg.Connect = func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
		conn, err := connect(ctx, addr, h)
		return reportTimer{conn, fs}, err
	}
}

func (f *follower) UsesPort(string, int, bool) bool { return false }

func (f *follower) Fingerprint(n *api.Node) {
	if f.sub.Edge {
		n.Edge = &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443}
	}
}

// Subscription returns the current subscription without copying it, because the client is done with the result before
// it calls Apply.
func (f *follower) Subscription() (*rpc.Subscription, <-chan struct{}) {
	select {
	case <-f.started:
		return &f.sub, nil
	default:
		return nil, f.started
	}
}

// startInterval spreads out the initial responses, which are the largest. Decoding all of them at once would starve
// this process until its sessions time out.
const startInterval = 2 * time.Millisecond

// start makes the nodes follow their names, one after another. It must only be called once.
func (fs *followers) start() {
	tick := time.Tick(startInterval)
	for _, f := range fs.all {
		close(f.started)
		<-tick
	}
}

func (f *follower) Apply(_ context.Context, u *rpc.RoutingUpdate) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sub.Epoch, f.sub.Index = u.Epoch, u.Index
	if u.Ingress != nil {
		f.sub.Ingress = u.Ingress.Version
	}
	if u.Certificates != nil {
		f.sub.Certificates = u.Certificates.Version
	}
	arrivals := &f.arrivals
	arrivals.Updates++
	for _, s := range u.Services {
		if i := slices.IndexFunc(f.sub.Names, func(n rpc.FollowedName) bool { return n.Name == s.Name }); i >= 0 {
			f.sub.Names[i].Version = s.Version
		} else {
			f.sub.Names = append(f.sub.Names, rpc.FollowedName{Name: s.Name, Version: s.Version})
		}
		old, ids := f.endpoints[s.Name], make([]api.ID, len(s.Endpoints))
		for i := range s.Endpoints {
			ids[i] = s.Endpoints[i].ID
			if at, ok := f.healthyAt.Load(ids[i]); ok && !slices.Contains(old, ids[i]) {
				arrivals.Healthy = append(arrivals.Healthy, time.Since(at.(time.Time)))
			}
		}
		emptied := len(old) > 0 && len(ids) == 0
		if f.recording.Load() && emptied {
			arrivals.Emptied[s.Name] = append(arrivals.Emptied[s.Name], time.Now().UnixNano())
		}
		f.endpoints[s.Name] = ids
	}
	return nil
}

// reportTimer records when instances are reported as healthy, and counts calls.
type reportTimer struct {
	link.Conn
	*followers
}

func (c reportTimer) Report(ctx context.Context, r *rpc.Report) (*rpc.ReportAnswer, error) {
	c.reports.Add(int64(min(len(r.Statuses), 1)))
	for i := range r.Statuses {
		if s := &r.Statuses[i]; s.Health == api.HealthHealthy && c.recording.Load() {
			c.healthyAt.LoadOrStore(s.ID, time.Now())
		}
	}
	return c.Conn.Report(ctx, r)
}

func (c reportTimer) Poll(ctx context.Context, r *rpc.PollRequest) (*rpc.PollAnswer, error) {
	answer, err := c.Conn.Poll(ctx, r)
	if err == nil && len(answer.Assignments) > 0 {
		c.polls.Add(1)
	}
	return answer, err
}

// takeArrivals returns the recorded arrivals, and starts a new recording.
func (fs *followers) takeArrivals() FollowStats {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	taken := FollowStats{Reports: int(fs.reports.Swap(0)), Polls: int(fs.polls.Swap(0)),
		Edges: Arrivals{Emptied: map[string][]int64{}}, Nodes: Arrivals{Emptied: map[string][]int64{}}}
	for _, f := range fs.all {
		sum := &taken.Nodes
		if f.sub.Edge {
			sum = &taken.Edges
		}
		f.mu.Lock()
		sum.Updates += f.arrivals.Updates
		sum.Healthy = append(sum.Healthy, f.arrivals.Healthy...)
		for name, times := range f.arrivals.Emptied {
			sum.Emptied[name] = append(sum.Emptied[name], times...)
		}
		f.arrivals = Arrivals{Emptied: map[string][]int64{}}
		f.mu.Unlock()
	}
	fs.healthyAt.Clear()
	fs.recording.Store(true)
	return taken
}

// endpointCounts returns, for each name, the distinct endpoint counts among its followers.
func (fs *followers) endpointCounts() map[string][]int {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	counts := map[string][]int{}
	for _, f := range fs.all {
		f.mu.Lock()
		for _, followed := range f.sub.Names {
			if n := len(f.endpoints[followed.Name]); !slices.Contains(counts[followed.Name], n) {
				counts[followed.Name] = append(counts[followed.Name], n)
			}
		}
		f.mu.Unlock()
	}
	return counts
}

// StartFollowing makes the nodes follow the names in Config.Following. It must only be called once.
func (f *Fleet) StartFollowing() error { return f.call(cmdFollow, &struct{}{}) }

// TakeArrivals returns the updates that have reached the followers since the previous call. The first call starts the
// recording.
func (f *Fleet) TakeArrivals() (s FollowStats, err error) {
	err = f.call(cmdArrivals, &s)
	return s, err
}

// EndpointCounts returns, for each name, the distinct endpoint counts among its followers.
func (f *Fleet) EndpointCounts() (counts map[string][]int, err error) {
	err = f.call(cmdEndpoints, &counts)
	return counts, err
}

// RequestTotals reports no services, because a simulated node forwards no requests.
func (*follower) RequestTotals(context.Context, []string) (map[string]rpc.RequestTotal, error) {
	return nil, nil
}
