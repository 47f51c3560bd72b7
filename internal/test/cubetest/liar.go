package cubetest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"math"
	"math/rand/v2"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"cube/agent"
	"cube/agent/join"
	"cube/api"
	"cube/client/core/link"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
)

// The name and address with which a Liar is accepted.
const (
	LiarName = "liar"
	liarIP   = "10.0.6.66"
)

// Liar is a compromised node: it has a member's identity, but makes up its messages and its answers to the servers'
// calls. It runs nothing. Its methods must be called from the test goroutine.
type Liar struct {
	ID string
	// Driver is the driver that the liar claims to have. By default it has none, and so gets no instances.
	Driver string

	cluster   *Cluster
	connector *agent.Connector
	conn      link.Conn // nil before the first lie
}

// AddLiar lets a liar join the cluster, which needs a leader. It becomes a node with its first lie.
func (c *Cluster) AddLiar() *Liar {
	c.t.Helper()
	l := &Liar{ID: strings.Repeat("6", 32), cluster: c}
	credentials, err := identity.New(api.RoleClient, l.ID)
	if err != nil {
		c.t.Fatal(err)
	}
	l.connector = &agent.Connector{Credentials: credentials, Dial: c.Net.Host(liarIP).Dial}
	joiner := &join.Joiner{Credentials: credentials, Name: LiarName, Dial: l.connector.Dial}
	c.Eventually("the liar joins", time.Minute, func(ctx context.Context) error {
		leader := c.Leader()
		created, err := leader.API().InviteMachines(ctx, api.NodeInvitationRequest{}, api.WriteMeta{})
		if err != nil {
			return err
		}
		invitation, err := identity.ParseInvitation(created.Invitation)
		if err != nil {
			return err
		}
		return joiner.WithInvitation(ctx, []string{leader.IP + ":5556"}, invitation)
	})
	c.t.Cleanup(l.disconnect)
	return l
}

// Lie connects to a random server and sends it hostile requests of every kind. It takes at most three seconds, and
// works in any state of the cluster. The session stays open, so the liar may count as a ready node afterwards.
func (l *Liar) Lie(r *rand.Rand) {
	l.disconnect()
	seed := r.Uint64() // the only draw, so that the caller's sequence doesn't depend on the servers' answers
	f := forger{rand.New(rand.NewPCG(seed, 0))}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	l.connector.Worker = func() http.Handler { return forgedAnswers(seed) }
	conn, err := l.connector.Connect(ctx, oneOf(f, l.cluster.Servers...).IP+":5556",
		link.Hello{NodeID: l.ID, Name: LiarName, Incarnation: 1})
	if err != nil {
		return
	}
	l.conn = conn

	// The liar doesn't care which requests are refused.
	victim := oneOf(f, l.cluster.agents()...)
	epoch := uint32(0)
	for _, address := range []string{liarIP, oneOf(f, victim.IP, "127.0.0.1", "169.254.169.254", "::", f.text())} {
		if answer, err := conn.Register(ctx, &rpc.Registration{Node: l.describe(f, victim.Name, address)}); err == nil {
			epoch = answer.Epoch
		}
	}
	_, _ = conn.Report(ctx, l.report(f, l.poll(ctx, f, epoch)))
	_, _ = conn.NeededImages(ctx, &rpc.ImageQuery{Node: l.ID, Epoch: epoch, Images: forge[[]string](f)})
	_, _ = conn.AllocationSecrets(ctx, &rpc.SecretQuery{Node: l.ID, Epoch: epoch, Allocation: forge[api.ID](f)})
	_, _ = conn.ReportRefusals(ctx, &rpc.RefusalReport{Node: l.ID, Refusals: forge[[]model.Refusal](f)})
	_, _ = conn.ReportRoutes(ctx, &rpc.RouteReport{Node: l.ID, Failing: forge[[]rpc.FailingRoute](f)})
	follow := &rpc.FollowRequest{Node: l.ID, Incarnation: 1, Subscription: forge[rpc.Subscription](f)}
	follow.Index = 0
	_, _ = conn.Follow(ctx, follow)
}

// Remove disconnects the liar and removes its node. The cluster needs a leader.
func (l *Liar) Remove() {
	l.disconnect()
	var w api.WriteMeta
	l.cluster.Eventually("the liar is removed", time.Minute, func(ctx context.Context) error {
		_, err := l.cluster.Up().RemoveNode(ctx, l.ID, api.NodeRemoval{Force: true}, w)
		for _, loss := range api.LossesOf(err) { // The liar may have claimed to hold data.
			w.Consent.Loss = append(w.Consent.Loss, loss.Name)
		}
		if api.CodeOf(err) == api.CodeNotFound {
			return nil
		}
		return err
	})
}

func (l *Liar) disconnect() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.connector.Wait()
}

func (l *Liar) describe(f forger, name, address string) *api.Node {
	n := forge[api.Node](f)
	n.ID = l.ID
	n.Name = name
	n.Address = address
	n.Incarnation = 1
	if f.IntN(4) > 0 { // Random values in these fields nearly always get the registration refused.
		n.Devices, n.Volumes = nil, nil
		n.Access = api.NodeAccess{}
		key := sha256.Sum256([]byte(f.text()))
		n.Tunnel = oneOf(f, api.NodeTunnel{},
			api.NodeTunnel{PublicKey: base64.StdEncoding.EncodeToString(key[:]), Port: api.DefaultTunnelPort})
	}
	if l.Driver != "" {
		n.Datacenter = api.DefaultDatacenter
		n.Resources = api.Resources{CPU: math.MaxInt64, Memory: math.MaxInt64, Disk: math.MaxInt64}
		n.Drivers = map[string]api.DriverInfo{l.Driver: {Detected: true, Healthy: true}}
	}
	return &n
}

func (l *Liar) poll(ctx context.Context, f forger, epoch uint32) []model.Assignment {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answer, err := l.conn.Poll(ctx, &rpc.PollRequest{Node: l.ID, Incarnation: 1, Epoch: epoch,
		Load: forge[*api.NodeLoad](f)})
	if err != nil {
		return nil
	}
	return answer.Assignments
}

// report makes up statuses for the liar's own instances and for those of other nodes.
func (l *Liar) report(f forger, own []model.Assignment) *rpc.Report {
	r := &rpc.Report{Node: l.ID, Incarnation: 1, Ready: true, Load: forge[*api.NodeLoad](f),
		Statuses: forge[[]model.AllocationStatus](f)}
	for _, a := range own {
		s := forge[model.AllocationStatus](f)
		s.ID = a.ID
		s.Seq = a.Seq + 1
		s.Phase = oneOf(f, api.PhaseRunning, api.PhaseRunning, s.Phase)
		r.Statuses = append(r.Statuses, s)
	}
	return r
}

func forgedAnswers(seed uint64) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f := forger{rand.New(rand.NewPCG(seed, 1))}
		var answer any
		switch path.Base(r.URL.Path) {
		case "facts":
			answer = forge[model.MachineFacts](f)
		case "history":
			now := time.Now().Unix() / 10 * 10
			p := rpc.Point{At: now - 30, Samples: oneOf[float32](f, 1e-40, 1), CPU: 3e38, Kills: 3e38}
			answer = rpc.History{Now: now, Series: []rpc.Series{
				{SeriesKey: rpc.SeriesKey{Service: "prey.prey"}, Points: []rpc.Point{p, p}}}}
		case "usage":
			var ids []api.ID
			_ = json.NewDecoder(r.Body).Decode(&ids)
			var all []model.AllocationUsage
			for _, id := range slices.Concat(ids, ids) {
				u := forge[model.AllocationUsage](f)
				u.ID = id
				all = append(all, u)
			}
			answer = all
		default:
			w.WriteHeader(http.StatusUnauthorized)
			answer = api.Error{Code: oneOf(f, api.CodeUnauthenticated, api.CodeNotLeader), Message: f.text()}
		}
		body, _ := json.Marshal(answer) // an empty answer is as good a lie
		// Go decodes this time zone, but refuses to encode it.
		w.Write(bytes.ReplaceAll(body, []byte(`:00Z"`), []byte(`:00+24:00"`)))
	})
}

// forger makes up extreme values.
type forger struct{ *rand.Rand }

func oneOf[T any](f forger, choices ...T) T { return choices[f.IntN(len(choices))] }

func forge[T any](f forger) (value T) {
	f.fill(reflect.ValueOf(&value).Elem())
	return value
}

func (f forger) text() string {
	return oneOf(f, "", "x", "client.trouble", "\x1b]0;lie\a", "\u009b2J", "a\nb\x00", "\xff\xfe", "\x10\x1f\x1e",
		"text\x1f\x1b[2J\x10o\x1e", strings.Repeat("<", 1000))
}

func (f forger) fill(v reflect.Value) {
	if !v.CanSet() {
		return
	}
	kind := v.Kind()
	switch {
	case v.CanInt():
		v.SetInt(oneOf[int64](f, 0, 1, -1, 1<<31-1, 1<<53, math.MinInt64, math.MaxInt64))
	case v.CanUint():
		v.SetUint(oneOf(f, f.Uint64N(3), f.Uint64N(8), f.Uint64N(200), math.MaxUint64))
	case v.CanFloat():
		v.SetFloat(oneOf(f, math.NaN(), math.Inf(1), math.Inf(-1), -1, math.MaxFloat64))
	case kind == reflect.Bool:
		v.SetBool(oneOf(f, false, true))
	case kind == reflect.String:
		v.SetString(f.text())
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem())
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			f.fill(field)
		}
	case kind == reflect.Slice:
		for range f.IntN(3) {
			v.Set(reflect.Append(v, f.value(v.Type().Elem())))
		}
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(f.value(v.Type().Key()), f.value(v.Type().Elem()))
	}
}

func (f forger) value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	f.fill(v)
	return v
}
