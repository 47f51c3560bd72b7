package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/model"
	"cube/scheduler"
)

// localLookup is what a job's node has under a tag.
type localLookup struct {
	pin      string // see model.TagAnswer.Pin
	node     string // the name of the node that has the tag, or of the job's own if it doesn't
	err      error
	machines int // how many the job may use, up to maxCandidates
	// chosen is the node's ID if the job has no node yet, and could have got another.
	chosen string
	// lacking is the name of a node that a project may spread to, but that doesn't have the image.
	lacking string
}

// localPins reports on the tags that follow their node.
type localPins struct {
	warnings []api.Problem
	// outdated has the image fields whose node has another image from the registry than their job.
	outdated map[*string]bool
}

// followsNode reports whether a submission takes an image that was built or loaded on the node, as Compose does.
func (u *tagUse) followsNode() bool {
	return u.job.IsCompose() || u.task.Pull == api.PullNever
}

func (u *tagUse) wantsPull(pull api.PullPolicy) bool {
	if u.task.Pull == api.PullNever {
		return false
	}
	return pull == api.PullAll || u.task.Pull == api.PullAlways
}

// asksNode reports whether to ask the node what it has under the tag. Most edits in the web UI keep their images, so
// they don't ask. Neither does a job without api.CapHost, which can only keep the local pin that it has.
func (u *tagUse) asksNode(pull api.PullPolicy, p Purpose) bool {
	if u.job.NoHost {
		return false
	}
	if pull != api.PullNone {
		return true
	}
	if !p.resolvesNewTags() || u.localPin() != "" {
		return false
	}
	return u.digest() == "" || u.task.Pull == api.PullNever
}

// pinLocalImages adds a local pin to each image that a job takes from its node. It leaves the others to the registries.
func (s *Service) pinLocalImages(ctx context.Context, jobs []*api.Job, pull api.PullPolicy,
	p Purpose) (localPins, error) {
	pins := localPins{outdated: map[*string]bool{}}
	uses := slices.Concat(tagsOf(s.replica.Snapshot(), jobs)...)
	uses = slices.DeleteFunc(uses, func(u *tagUse) bool { return !u.followsNode() })
	if slices.ContainsFunc(uses, func(u *tagUse) bool { return u.asksNode(pull, p) }) {
		if err := s.awaitNodes(ctx, slices.ContainsFunc(uses, s.lacksOwnSession)); err != nil {
			return pins, err
		}
	}
	lookups := make([]localLookup, len(uses))
	var all sync.WaitGroup
	for i, u := range uses {
		if u.asksNode(pull, p) {
			all.Go(func() { lookups[i] = s.lookUpLocal(ctx, u, pull, p) })
		}
	}
	all.Wait()
	for i, u := range uses {
		l := lookups[i]
		nodeImageForbidden := u.job.NoHost && u.localPin() == ""
		if u.task.Pull == api.PullNever && nodeImageForbidden {
			return pins, u.refuseNodeImage(`, or remove the pull policy "never"`)
		}
		if u.task.Pull == api.PullNever && u.asksNode(pull, p) {
			if err := u.checkPresent(l); err != nil {
				return pins, err
			}
		}
		if l.lacking != "" {
			return pins, refuseTask(u.job, u.task, fmt.Sprintf("image %s was built or loaded on %s, but the project spreads, and %s doesn't have it. Use build, or upload it with 'cube image push %[1]s'", *u.image, l.node, l.lacking))
		}
		pins.warnings = append(pins.warnings, u.localWarnings(l, pull)...)
		if pin := u.chooseLocal(l, pull); pin != "" {
			*u.image += "@" + pin
			u.preferNode(l.chosen, s.replica.Snapshot().Job(u.job.Name))
		} else if l.pin != "" && u.digest() != "" && l.pin != u.digest() {
			pins.outdated[u.image] = true
		}
	}
	return pins, nil
}

// lookUpLocal asks the job's own node. A job that has none yet gets the image of the first node that has the tag.
func (s *Service) lookUpLocal(ctx context.Context, u *tagUse, pull api.PullPolicy, p Purpose) (l localLookup) {
	if err := s.lookups.Wait(ctx, u.job.RootNamespace(), share.Soft(maxLookups)); err != nil {
		return localLookup{err: errors.New("too many images are being looked up")}
	}
	defer s.lookups.Release(u.job.RootNamespace(), 1)
	snapshot := s.replica.Snapshot()
	q := u.query()
	// An image stays local after it has been pushed, or the push would restart the task for nothing.
	staysLocal := u.localPin() != "" && !u.wantsPull(pull)
	q.OnNode = &model.LocalImageQuery{Digest: u.digest(), Keep: p == ForSubmit,
		Always: u.task.Pull == api.PullNever || staysLocal}
	allows := scheduler.Allows(u.job, u.task)
	nodes := slices.DeleteFunc(s.nodesToAsk(snapshot, q), func(n *api.Node) bool { return !n.Ready() || !allows(n) })
	l.machines = countMachines(nodes)
	allowed := nodes
	if own := s.ownNode(snapshot, u.job); own != nil {
		l.node = own.Name
		if !s.mayAsk(own, q) {
			l.err = fmt.Errorf("node %s is not ready, or doesn't allow the image", own.Name)
			return l
		}
		nodes = []*api.Node{own}
	}
	if len(nodes) == 0 {
		l.err = errors.New("no node that may use it is ready")
	}
	for _, n := range nodes {
		answer, err := s.ask(ctx, n.ID, q)
		if err != nil {
			l.err = cmp.Or(l.err, fmt.Errorf("on %s, %w", n.Name, err))
		} else if answer.Pin != "" {
			found := localLookup{pin: answer.Pin, node: n.Name, machines: l.machines}
			if len(nodes) > 1 {
				found.chosen = n.ID
			}
			if u.spreads() && api.IsLocalPin(answer.Pin) {
				found.lacking = s.nodeWithout(ctx, allowed, q, answer.Pin)
			}
			return found
		}
	}
	return l
}

// spreads reports whether the task is a Compose service that may run on any node.
func (u *tagUse) spreads() bool { return u.job.IsCompose() && !u.job.Together }

// nodeWithout returns the name of a node that has another image under the tag, or none. It returns "" if all that
// answer have the pinned one.
func (s *Service) nodeWithout(ctx context.Context, nodes []*api.Node, q model.TagQuery, pin string) string {
	for _, n := range nodes {
		if answer, err := s.ask(ctx, n.ID, q); err == nil && answer.Pin != pin {
			return n.Name
		}
	}
	return ""
}

// preferNode steers a new project to the node that has its image. It uses an affinity, because a constraint would keep
// the project from moving to another node with the same image. Later versions inherit the affinity, or its removal
// would count as a change.
func (u *tagUse) preferNode(chosen string, current *api.Job) {
	const attribute, weight = "node.id", 100
	isOurs := func(a api.Affinity) bool { return a.Attribute == attribute && a.Weight == weight }
	if !u.job.Together || slices.ContainsFunc(u.task.Affinities, isOurs) {
		return
	}
	if chosen != "" {
		u.task.Affinities = append(slices.Clip(u.task.Affinities),
			api.Affinity{Attribute: attribute, Operator: api.OpEqual, Value: chosen, Weight: weight})
		return
	}
	if current == nil || current.Task(u.task.Name) == nil {
		return
	}
	earlier := current.Task(u.task.Name).Affinities
	if i := slices.IndexFunc(earlier, isOurs); i >= 0 {
		u.task.Affinities = append(slices.Clip(u.task.Affinities), earlier[i])
	}
}

// ownNode returns the node on which the job runs, has its data, or is likely to start again. It may return nil.
func (s *Service) ownNode(snapshot *fsm.Snapshot, j *api.Job) *api.Node {
	var latest model.AllocationRow
	for row := range snapshot.JobRows(j.Name) {
		if row.Live() && row.Wanted() {
			return snapshot.Node(row.Node)
		}
		if row.ID > latest.ID {
			latest = row
		}
	}
	for b := range snapshot.VolumeBindings(j.VolumeOwner(), "") {
		return snapshot.Node(b.NodeID)
	}
	if n := snapshot.Node(latest.Node); s.dispatcher.Reaches(n) {
		return n
	}
	return nil
}

// lacksOwnSession is like lacksSession, but no other node can stand in for the job's own.
func (s *Service) lacksOwnSession(u *tagUse) bool {
	if own := s.ownNode(s.replica.Snapshot(), u.job); own != nil {
		return own.Status == api.NodeReady && !s.dispatcher.Reaches(own)
	}
	return s.lacksSession([]*tagUse{u})
}

// checkPresent refuses a task with api.PullNever whose image is missing.
func (u *tagUse) checkPresent(l localLookup) error {
	const fix = "build or load it on the node, or remove the pull policy \"never\""
	switch {
	case api.IsLocalPin(l.pin), l.err != nil && u.localPin() != "":
		return nil
	case l.err != nil:
		return refuseTask(u.job, u.task, fmt.Sprintf("image %s is never pulled, and Cube can't look for it: %v", *u.image, l.err))
	case l.node != "":
		return refuseTask(u.job, u.task, fmt.Sprintf("image %s is not on %s: %s", *u.image, l.node, fix))
	}
	return refuseTask(u.job, u.task, fmt.Sprintf("image %s is not on any node: %s", *u.image, fix))
}

// chooseLocal returns the local pin for u, or "" if its image comes from a registry. While the node has nothing under
// the tag, the job keeps its pin, because a stranger may own that name on Docker Hub.
func (u *tagUse) chooseLocal(l localLookup, pull api.PullPolicy) string {
	switch {
	case api.IsLocalPin(l.pin):
		return l.pin
	case pull != api.PullNone && l.err == nil && u.wantsPull(pull):
		return ""
	}
	return u.localPin()
}

func (u *tagUse) localWarnings(l localLookup, pull api.PullPolicy) (found []api.Problem) {
	job, image := u.job.Name, *u.image
	usesLocal := u.chooseLocal(l, pull) != ""
	mayNotAsk := u.job.NoHost && pull != api.PullNone
	if usesLocal && mayNotAsk {
		return []api.Problem{wording.LocalImageUnknown(job, image, "that needs the host capability")}
	}
	if l.err != nil && u.localPin() != "" {
		return []api.Problem{wording.LocalImageUnknown(job, image, l.err.Error())}
	}
	missingOnNode := l.pin == "" && l.node != ""
	if usesLocal && missingOnNode {
		return []api.Problem{wording.LocalImageUnknown(job, image, l.node+" has no image with that name")}
	}
	if u.localPin() != "" && !usesLocal {
		return []api.Problem{wording.JobWarning(job,
			fmt.Sprintf("image %s was built or loaded on a node, but now comes from its registry", image),
			`If that is not yours, revert, and set the pull policy "never".`)}
	}
	if !api.IsLocalPin(l.pin) {
		return nil
	}
	if u.wantsPull(pull) {
		found = append(found, wording.LocalImageNotPulled(job, image, l.node))
	}
	if l.machines > 1 && l.pin != u.localPin() && !u.spreads() {
		found = append(found, wording.LocalImageOfNode(job, image, l.node))
	}
	return found
}
