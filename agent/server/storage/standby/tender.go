package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	lookInterval = 500 * time.Millisecond
	// callTimeout is short, because commits may be waiting for the next step.
	callTimeout = 4 * time.Second
	// orderInterval is how often the settings are written again, and the primary's own are passed on.
	orderInterval = 10 * time.Second
	// examineInterval is how often a database is asked whether it can have a standby. That runs a shell in it.
	examineInterval = time.Minute
)

// tender looks after the standby of one volume. Its fields only save work or delay it, so a new leader can start
// without them.
type tender struct {
	*Service
	leadership *replica.Leadership
	loop       loop.State
	logger     hclog.Logger
	volume     string
	reports    *sync.Map
	helpers    sync.WaitGroup

	report           report
	primary, standby peer
	examined         examination
	files            map[string][]byte // the primary's configuration
	attempts         int               // to build a standby, since one was last synchronous
	retryAt          time.Time
	watch            // of the present standby
}

// peer is the way to the database of one allocation.
type peer struct {
	*walarchive.Replica
	allocation api.ID
	ordered    orderKey // the last order that its database has read
	orderedAt  time.Time
	firstEnd   uint64 // of a primary's log, at the first look
}

// orderKey has what makes an order due.
type orderKey struct {
	changed, incarnation uint64
	password             string
}

// examination is the latest answer of the primary to walarchive.Replica.Examine.
type examination struct {
	primary  api.Primary
	password string
	refusal  string
	due      time.Time
}

func newTender(s *Service, l *replica.Leadership, state loop.State, volume string, reports *sync.Map) *tender {
	return &tender{Service: s, leadership: l, loop: state, logger: state.Logger.With("volume", volume), volume: volume,
		reports: reports}
}

func (t *tender) run(ctx context.Context) {
	defer t.reports.Delete(t.volume)
	defer t.helpers.Wait()
	defer t.standby.connect(t.Service, model.AllocationRow{})
	defer t.primary.connect(t.Service, model.AllocationRow{})
	defer t.watch.reset("")
	for ctx.Err() == nil {
		next := loop.Wakeup{At: time.Now().Add(lookInterval), Pause: loop.MigrationInterval / 2,
			Changes: [4]<-chan struct{}{t.loop.Watch(fsm.TableVolumes)}}
		s := situationOf(t.replica.Snapshot(), t.volume)
		if !needsTender(s.state, &s.volume) {
			return
		}
		if s.home != nil {
			next.Changes[1] = t.replica.Watch(fsm.WatchKey{Table: fsm.TableNodes, Key: s.home.ID})
		}
		if err := t.step(ctx, s); err != nil {
			t.logger.Debug("failed to look after a standby, retrying", "error", err)
		}
		t.reports.Store(t.volume, t.report)
		next.Wait(ctx, time.Now)
	}
}

// connect reports whether the allocation is another one than before.
func (p *peer) connect(s *Service, row model.AllocationRow) bool {
	if p.allocation == row.ID {
		return false
	}
	if p.Replica != nil {
		p.Close()
	}
	*p = peer{allocation: row.ID}
	if row.ID != 0 {
		p.Replica = walarchive.NewReplica(volumebackup.InstanceOf(s.dispatcher, row))
	}
	return true
}

// step takes the standby one step further.
func (t *tender) step(ctx context.Context, s *situation) error {
	if t.primary.connect(t.Service, s.primary) {
		t.examined.due = time.Time{}
	}
	t.standby.connect(t.Service, s.standby)
	if t.watch.id != s.ID {
		t.watch.reset(s.ID)
	}
	if s.state.Held() || s.volume.Home() == nil || s.state.Promotion(&s.volume) != nil {
		return nil
	}
	if s.homeIsLost() {
		return t.failOver(ctx, s)
	}
	if isLeaving(s.home) && s.shouldRun() && s.state.CheckPromotion(&s.volume, api.PromotionSwitchover) == nil {
		return t.promote(api.PromotionSwitchover)
	}
	if s.volume.Home().State != api.CopyCurrent { // The standby may be all that is left.
		return nil
	}
	ctx, cancel := t.whileUp(ctx, s.home.ID)
	defer cancel()
	if s.Primary.Directory != "" {
		if err := t.orderPrimary(ctx, s); err != nil {
			return err
		}
	}
	if s.ID == "" {
		return t.begin(ctx, s)
	}
	return t.tend(ctx, s)
}

// whileUp returns a context that ends when a node goes down, so that no call to it delays a failover.
func (t *tender) whileUp(ctx context.Context, node string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	t.helpers.Go(func() {
		defer cancel()
		for ctx.Err() == nil {
			changed := t.replica.Watch(fsm.WatchKey{Table: fsm.TableNodes, Key: node})
			if n := t.replica.Snapshot().Node(node); n == nil || n.Status == api.NodeDown {
				return
			}
			signal.Wait(ctx, changed, time.Time{})
		}
	})
	return ctx, cancel
}

// orderPrimary brings the primary in line with the state. Whatever follows it in a step may rely on that.
func (t *tender) orderPrimary(ctx context.Context, s *situation) error {
	answer, sent, err := t.order(ctx, &t.primary, s.home, s.primaryOrder(), orderKey{changed: s.Changed})
	if sent {
		t.files = answer.Files
		t.noteForeign(answer)
	}
	return err
}

func (t *tender) noteForeign(a model.StandbyAnswer) {
	if a.Foreign != "" {
		t.examined.refusal = "its volume has files outside the database, such as " + brief.Text(a.Foreign, 80)
	}
}

// order has a node write a database's settings if that is due, and the database read them.
func (t *tender) order(ctx context.Context, p *peer, n *api.Node, c model.VolumeChange,
	key orderKey) (_ model.StandbyAnswer, sent bool, _ error) {
	key.incarnation = n.Incarnation
	if p.ordered == key && time.Since(p.orderedAt) < orderInterval {
		return model.StandbyAnswer{}, false, nil
	}
	answer, err := t.change(ctx, n.ID, c, callTimeout)
	if err != nil {
		return answer, false, err
	}
	if p.Replica != nil && (answer.Changed || p.ordered != key) {
		p.ordered = orderKey{}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if err := p.Reload(ctx); err != nil {
			return answer, true, err
		}
	}
	p.ordered, p.orderedAt = key, time.Now()
	return answer, true, nil
}

// obstacle returns why the volume must have no standby, or "". It asks the database if that is due.
func (t *tender) obstacle(ctx context.Context, s *situation) (string, error) {
	if !asksForStandby(s.state, &s.volume) {
		return "its job doesn't ask for one", nil
	}
	var err error
	if t.primary.Replica != nil && time.Now().After(t.examined.due) {
		err = t.examine(ctx, s)
	}
	return cmp.Or(t.cfg.Missing(s.state), s.obstacle(), t.examined.refusal), err
}

func (t *tender) examine(ctx context.Context, s *situation) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	e := examination{due: time.Now().Add(examineInterval)}
	var err error
	e.primary, e.password, err = t.primary.Examine(ctx, volumebackup.Locator(s.task(), s.home, t.volume))
	refusal, refused := errors.AsType[walarchive.RefusedError](err)
	switch {
	case refusal == walarchive.ErrNotPostgreSQL && s.ID == "":
		e.refusal = refusal.Cause
		if s.primary.Health == api.HealthHealthy { // Only a new instance can be another program.
			e.due = time.Now().Add(24 * time.Hour)
		}
		t.examined = e
		return nil
	case refused && refusal != walarchive.ErrNotPostgreSQL:
		e.refusal = refusal.Cause
	case err != nil:
		t.examined.due = time.Now().Add(time.Second)
		return err
	case s.servicePort(e.primary) == 0:
		e.refusal = fmt.Sprintf("its task has no port %d that other machines can reach", e.primary.Port)
	}
	t.examined = e
	t.report.isPostgreSQL = true
	return nil
}

func (t *tender) apply(s *situation, c fsm.ChangeStandby) error {
	c.Volume, c.Seen = t.volume, s.Changed
	return t.loop.Apply(&c)
}
