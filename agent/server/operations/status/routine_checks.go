package status

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"cube/agent/server/operations/doctor"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// firstRound gives the nodes time to connect to a new leader. It is well below takeoverTime.
	firstRound    = 30 * time.Second
	roundInterval = time.Minute
	// roundSize is how many nodes a round asks, besides those with findings. In a larger cluster, they take turns.
	roundSize = 32
)

// costlyCheck is a check that doesn't run in every round.
type costlyCheck struct {
	name  string
	every time.Duration
	retry time.Duration // applies instead while the check has findings
	// inputs describes what the check depends on. If that changes, it runs in the next round.
	inputs func(s *fsm.Snapshot, servers *api.ClusterStatus, findings []api.Problem) string

	ranAt   time.Time
	ranWith string
}

func costlyChecks(now time.Time) []*costlyCheck {
	return []*costlyCheck{
		{name: doctor.StoreCheck, every: time.Hour, retry: roundInterval, inputs: storeInputs},
		{name: doctor.TunnelCheck, every: time.Hour, retry: 5 * time.Minute, inputs: tunnelInputs},
		// Registries count these requests, so a new leader waits for an hour, unless it inherits a finding.
		{name: doctor.ImageCheck, every: 24 * time.Hour, retry: time.Hour, inputs: imageInputs,
			ranAt: now.Add(-23 * time.Hour)},
	}
}

func storeInputs(s *fsm.Snapshot, servers *api.ClusterStatus, _ []api.Problem) string {
	return fmt.Sprint(s.TableIndex(fsm.WatchKey{Table: fsm.TableSettings}), len(servers.Servers), servers.Healthy)
}

func tunnelInputs(s *fsm.Snapshot, _ *api.ClusterStatus, _ []api.Problem) string {
	ready := 0
	for n := range s.Nodes() {
		if n.Status == api.NodeReady {
			ready++
		}
	}
	return fmt.Sprint(min(ready, roundSize))
}

func imageInputs(s *fsm.Snapshot, _ *api.ClusterStatus, findings []api.Problem) (inputs string) {
	for _, p := range findings {
		if j := s.Job(p.Job); j != nil && !j.Stopped {
			inputs += fmt.Sprint(j.Name, " ", j.Version, " ")
		}
	}
	return inputs
}

// routineChecks runs the doctor's checks periodically during one leadership.
type routineChecks struct {
	service *Service
	servers func() *api.ClusterStatus
	turn    int // the first node of the next round; only used by run

	mu    sync.Mutex
	found []api.Problem // guarded by mu; replaced, never changed
}

// routineFindings returns the latest findings that the caller in ctx may see. Only the leader has any.
func (s *Service) routineFindings(ctx context.Context) []api.Problem {
	if l := s.replica.Leadership(); l != nil {
		return s.tracker.Get(l).checks.findings(ctx)
	}
	return nil
}

func (c *routineChecks) findings(ctx context.Context) []api.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.found), func(p api.Problem) bool {
		if p.Object == api.ProblemToken {
			return !seesTokens(ctx)
		}
		return p.Job == "" && !api.PermissionsFrom(ctx).SeesAll()
	})
}

func (c *routineChecks) run(ctx context.Context) error {
	costly := costlyChecks(time.Now())
	for pause := firstRound; signal.Pause(ctx, pause); pause = roundInterval {
		snapshot, skipped := c.service.replica.Snapshot(), map[string]bool{}
		inputs := func(check *costlyCheck) string { return check.inputs(snapshot, c.servers(), c.findings(ctx)) }
		for _, check := range costly {
			interval := check.every
			isOwn := func(r *model.ProblemRecord) bool { return r.Receiver == "" && r.Kind == check.name }
			if slices.ContainsFunc(snapshot.ProblemRecords(), isOwn) {
				interval = check.retry
			}
			skipped[check.name] = time.Since(check.ranAt) < interval && inputs(check) == check.ranWith
		}
		c.round(ctx, snapshot, func(check string) bool { return !skipped[check] })
		for _, check := range costly {
			if !skipped[check.name] {
				check.ranAt = time.Now()
				check.ranWith = inputs(check)
			}
		}
	}
	return nil
}

func (c *routineChecks) round(ctx context.Context, snapshot *fsm.Snapshot, selects func(check string) bool) {
	s := c.service
	var images imageChecks
	if selects(doctor.ImageCheck) {
		images = imageChecks{byNode: assignImageChecks(snapshot, s.isReachable).byNode}
	}
	suspects := map[string]bool{} // The records also have the findings of earlier leaders.
	for _, r := range snapshot.ProblemRecords() {
		if r.Receiver == "" && doctor.CheckNames([]string{r.Kind}) == nil {
			suspects[r.Name] = true
		}
	}
	facts, position := s.knownFacts(ctx, snapshot, c.servers()), 0
	for n := range snapshot.Nodes() {
		hasTurn := position >= c.turn && position < c.turn+roundSize
		if hasTurn || suspects[n.Name] || len(images.byNode[n.ID]) > 0 {
			facts.Nodes = append(facts.Nodes, s.machineOf(n))
		}
		position++
	}
	c.turn += roundSize
	if c.turn >= position {
		c.turn = 0
	}
	s.askMachines(ctx, facts, images, selects)
	if ctx.Err() == nil {
		c.record(snapshot, facts, selects)
	}
}

// record replaces the findings of the selected checks. A machine that has not answered keeps its findings, because
// nothing shows that they were fixed.
func (c *routineChecks) record(snapshot *fsm.Snapshot, facts *doctor.Facts, selects func(check string) bool) {
	silent := map[string]bool{}
	for n := range snapshot.Nodes() {
		silent[n.Name] = true
	}
	for _, m := range facts.Servers {
		silent[m.Name] = true
	}
	for _, m := range slices.Concat(facts.Servers, facts.Nodes) {
		silent[m.Name] = silent[m.Name] && m.Facts == nil
	}
	found := doctor.Problems(facts, selects)
	renewed := map[string]bool{}
	for _, p := range found {
		renewed[p.ID] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.found {
		noAnswer := p.Object.IsMachine() && silent[p.Name]
		unchecked := !selects(p.Kind) || noAnswer || isInconclusive(&p, facts)
		if unchecked && !renewed[p.ID] {
			found = append(found, p)
		}
	}
	c.found = found
}

// isInconclusive reports whether a finding may only be missing because another node or a registry has not answered.
func isInconclusive(p *api.Problem, facts *doctor.Facts) bool {
	if p.Kind != doctor.ImageCheck && p.Kind != doctor.TunnelCheck {
		return false
	}
	gotNoAnswer := func(f model.PullFailure) bool { return f.Job == p.Job && !f.Permanent }
	return slices.ContainsFunc(facts.Nodes, func(m doctor.Machine) bool {
		if m.Facts == nil || m.Facts.Engine == nil {
			return m.Error != ""
		}
		return slices.ContainsFunc(m.Facts.Engine.PullFailures, gotNoAnswer)
	})
}
