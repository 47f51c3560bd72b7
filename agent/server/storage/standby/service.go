// Package standby gives each PostgreSQL with failover a synchronous standby, and promotes it. PostgreSQL replicates by
// itself. The leader only decides when the primary waits for the standby, and keeps the state's one fact about that
// true. See "One fact says whether a standby has every commit" in ../DESIGN.md.
package standby

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// Config holds what a Service needs of the other subsystems.
type Config struct {
	// Missing is recovery.Service.Missing. Without a leader, nobody could end a primary's wait for a dead standby.
	Missing func(*fsm.Snapshot) string
	// MissingImage is images.Service.MissingImage.
	MissingImage func(context.Context, *api.Node, []model.TaskOfJob) string
}

// Service is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service
	cfg        Config
	reports    replica.LeaderLocal[*sync.Map] // by volume
}

// report is what only the leader knows about a standby.
type report struct {
	isPostgreSQL bool
	trouble      string
	failing      bool // the trouble is not one of the limits that the guide lists
}

// New returns the service.
func New(r *replica.Replica, dispatcher *dispatcher.Service, cfg Config) *Service {
	return &Service{replica: r, dispatcher: dispatcher, cfg: cfg}
}

// Lead runs a tender for each volume that needs one, and has the nodes dismiss the standbys that have ended.
func (s *Service) Lead(l *replica.Leadership) {
	reports := &sync.Map{}
	s.reports.Set(l, reports)
	state := s.replica.LoopState("standby")
	l.Go(func(ctx context.Context) error {
		var busy sync.Map
		var running sync.WaitGroup
		defer running.Wait()
		start := func(key any, work func()) {
			if _, has := busy.LoadOrStore(key, true); !has {
				running.Go(func() {
					defer busy.Delete(key)
					work()
				})
			}
		}
		return loop.Run(ctx, state.Now, func(now time.Time) (loop.Wakeup, error) {
			next := loop.Wakeup{Pause: time.Second, Changes: [4]<-chan struct{}{state.Watch(fsm.TableVolumes),
				state.Watch(fsm.TableNodes)}}
			snapshot := state.Machine.Snapshot()
			for _, v := range snapshot.Volumes() {
				if needsTender(snapshot, &v) {
					next.At = now.Add(10 * time.Second) // A tender may be just ending.
					start(v.Name, func() { newTender(s, l, state, v.Name, reports).run(ctx) })
				}
			}
			for _, d := range dismissals(snapshot) {
				next.At = now.Add(time.Second)
				start(d, func() {
					c := model.VolumeChange{Step: model.VolumeDismiss, Copy: d.id}
					c.Standby.Keep = d.keep
					if _, err := s.change(ctx, d.node, c, time.Minute); err != nil {
						state.Logger.Debug("failed to dismiss a standby, will retry", "error", err)
					}
				})
			}
			return next, nil
		})
	})
}

func needsTender(state *fsm.Snapshot, v *api.Volume) bool {
	return v.Kind == api.VolumeOwn && (v.Standby != api.Standby{} || asksForStandby(state, v))
}

// asksForStandby reports whether a volume may be that of a PostgreSQL with failover.
func asksForStandby(state *fsm.Snapshot, v *api.Volume) bool {
	if v.Home() == nil {
		return false
	}
	j := state.FailoverJob(v.Home().NodeID, v.Name)
	if j == nil || j.Failover.NoStandby || j.Type != api.JobService || j.Launches() {
		return false
	}
	isDatabase := func(b api.VolumeBinding) bool { return b.Job == j.Name && j.IsDatabase(b.Task) }
	return slices.ContainsFunc(state.VolumeBindingsOn(v.Home().NodeID, v.Name), isDatabase)
}

// dismissal is a standby on a node's disk that no volume follows with.
type dismissal struct {
	node, id string
	keep     bool
}

func dismissals(state *fsm.Snapshot) (all []dismissal) {
	if state.Held() {
		return nil
	}
	for n := range state.Nodes() {
		if n.Status == api.NodeDown || n.Restored {
			continue
		}
		for _, id := range n.Standbys {
			if v := state.VolumeOfStandby(n.ID, id); v.Standby.ID != id {
				all = append(all, dismissal{node: n.ID, id: id, keep: v.ID == ""})
			}
		}
	}
	return all
}

func (s *Service) change(ctx context.Context, node string, c model.VolumeChange,
	timeout time.Duration) (model.StandbyAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	worker, err := s.dispatcher.WorkerOf(node)
	if err != nil {
		return model.StandbyAnswer{}, err
	}
	done, err := worker.Volume(ctx, c)
	if err != nil {
		return model.StandbyAnswer{}, err
	}
	return done.Standby, nil
}

func (s *Service) reportOn(volume string) (r report) {
	if l := s.replica.Leadership(); l != nil && s.reports.Get(l) != nil {
		found, _ := s.reports.Get(l).Load(volume)
		r, _ = found.(report)
	}
	return r
}

// Status returns the zero value unless a volume has a standby, or is that of a PostgreSQL that should have one. Only
// the leader knows why it hasn't.
func (s *Service) Status(state *fsm.Snapshot, v api.Volume) api.StandbyStatus {
	r, standby := s.reportOn(v.Name), v.StandbyCopy()
	if standby == nil && (!r.isPostgreSQL || !asksForStandby(state, &v)) {
		return api.StandbyStatus{}
	}
	status := api.StandbyStatus{Volume: v.Name, Stage: v.Standby.Stage, Trouble: r.trouble}
	if v.Standby.Stage == api.StandbySynchronous {
		status.Trouble = ""
	}
	if standby != nil {
		status.NodeName = state.NodeName(standby.NodeID)
		if n := state.Node(standby.NodeID); n == nil || n.Status == api.NodeDown {
			status.Trouble = "its node is down"
		}
	}
	status.Text = wording.VolumeStandby(status)
	return status
}

// AddProblems implements status.Reporter. A database that can't have a standby is only named in the forecast.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	l, state := s.replica.Leadership(), s.replica.Snapshot()
	if l == nil || s.reports.Get(l) == nil {
		return list
	}
	var found []api.Problem
	s.reports.Get(l).Range(func(name, value any) bool {
		v := state.OwnVolume(name.(string))
		status := s.Status(state, v)
		if value.(report).failing && status.Trouble != "" && api.PermissionsFrom(ctx).Sees(v.Owner) {
			found = append(found, wording.StandbyProblem(&v, status))
		}
		return true
	})
	slices.SortFunc(found, func(a, b api.Problem) int { return cmp.Compare(a.Name, b.Name) })
	return append(list, found...)
}
