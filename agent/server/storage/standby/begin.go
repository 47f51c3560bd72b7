package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

// placeInterval is how soon a standby gets the room that has become free.
const placeInterval = 5 * time.Second

// begin finishes with the previous standby, and then gives the volume a new one if it can have one.
func (t *tender) begin(ctx context.Context, s *situation) error {
	if t.primary.Replica == nil {
		return nil
	}
	if s.Standby != (api.Standby{}) {
		return t.forget(ctx, s)
	}
	why, err := t.obstacle(ctx, s)
	if why != "" {
		t.report.trouble, t.report.failing = why, false
	}
	isMoving := slices.Contains(s.home.MovingVolumes, t.volume)
	if err != nil || why != "" || isMoving || !s.primary.Wanted() || time.Now().Before(t.retryAt) {
		return err
	}
	if t.examined.primary.Directory == "" {
		return nil
	}
	t.retryAt = time.Now().Add(placeInterval)
	n, why := t.chooseNode(ctx, s)
	if n == nil {
		t.report.trouble, t.report.failing = why, false
		return nil
	}
	look := s.order(model.VolumeLead, s.home, s.volume.Home().ID, t.examined.primary.Directory)
	answer, err := t.change(ctx, s.home.ID, look, callTimeout)
	t.noteForeign(answer)
	if err != nil || answer.Foreign != "" {
		return err
	}
	if !t.report.failing {
		t.report.trouble = ""
	}
	t.logger.Info("building a standby", "node", n.Name)
	return t.apply(s, fsm.ChangeStandby{Step: fsm.StandbyBegin, Node: n.ID, Primary: t.examined.primary})
}

// forget drops the slot of a standby that has ended. The primary's order has taken out the rest.
func (t *tender) forget(ctx context.Context, s *situation) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := t.primary.KeepSlot(ctx, ""); err != nil && !errors.Is(err, walarchive.ErrNotPostgreSQL) {
		return err
	}
	t.examined.due = time.Time{}
	return t.apply(s, fsm.ChangeStandby{Step: fsm.StandbyForget})
}

// chooseNode returns a node that could run the primary, or why there is none.
func (t *tender) chooseNode(ctx context.Context, s *situation) (*api.Node, string) {
	loads := t.dispatcher.Directory(t.leadership).Loads(time.Now())
	size := s.home.Volume(t.volume).Size
	set := &scheduler.VolumeSet{Volumes: []string{t.volume}, Instances: []model.TaskOfJob{{Job: s.job, Task: s.task()}}}
	set.RulesOut = func(n *api.Node) api.Reason {
		load := loads[n.ID]
		usable := (load.DiskTotal - load.DiskTotal/10 - load.Disk) << 20 // MiB to bytes
		why := ""
		switch {
		case n.ID == s.home.ID || !n.Ready() || n.EngineDown() || isLeaving(n) || !t.dispatcher.Reaches(n):
			why = "not ready, or not eligible"
		case n.Attributes[api.AttributeStandby] == "":
			why = "it needs a current agent, which runs as root beside Docker"
		case n.Volume(t.volume) != nil:
			why = "it has an old copy of the volume"
		case load.DiskTotal > 0 && size > usable:
			why = fmt.Sprintf("%s would leave less than 10%% of its disk free", wording.Size(size))
		case t.cfg.MissingImage(ctx, n, set.Instances) != "":
			why = "it lacks the image, which is in no registry"
		default:
			return ""
		}
		return reason.FromText(why)
	}
	scheduler.PlaceVolumes(s.state, []*scheduler.VolumeSet{set})
	var refusals []string
	for _, f := range set.Refusals {
		if f.Node.ID != s.home.ID {
			refusals = append(refusals, f.Node.Name+": "+wording.Reason(f.Why))
		}
	}
	slices.Sort(refusals)
	if len(refusals) == 0 {
		return set.Node, "no other node is up"
	}
	return set.Node, "no other node can take it (" + brief.Text(strings.Join(refusals, "; "), 300) + ")"
}
