package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// volumesTimeout limits the reading of all images of a submission, which follows lookupTimeout.
	volumesTimeout = 12 * time.Second
	// localTimeout keeps a node that hangs from using up the time of the others.
	localTimeout = 3 * time.Second
	// pullPause is short, because the node itself waits for the pull before it answers.
	pullPause = 100 * time.Millisecond
)

// imageReader finds out the facts of one container's image.
type imageReader struct {
	service  *Service
	snapshot *fsm.Snapshot
	job      *api.Job
	task     *api.Task
	part     string // "" for the main container
	image    string
	before   *api.Task // the container in the job's current version; zero if it has none
	purpose  Purpose
}

// readVolumes sets ImageVolumes, ImagePorts and Databases throughout the jobs, whose images must have been pinned.
func (s *Service) readVolumes(ctx context.Context, jobs []*api.Job, built []api.BuiltImage, p Purpose) error {
	ctx, cancel := context.WithTimeout(ctx, volumesTimeout)
	defer cancel()
	snapshot := s.replica.Snapshot()
	var readers []imageReader
	for _, j := range jobs {
		current := cmp.Or(snapshot.Job(j.Name), &api.Job{})
		for _, t := range j.Tasks {
			for _, part := range t.ImageUsers() {
				readers = append(readers, imageReader{service: s, snapshot: snapshot, job: j, task: t, purpose: p,
					part: part, image: t.Container(part).Image,
					before: cmp.Or(current.Task(t.Name).Container(part), &api.Task{})})
			}
		}
	}
	facts := make([]*api.ImageFacts, len(readers))
	failures := make([]error, len(readers))
	var all sync.WaitGroup
	for i, r := range readers {
		all.Go(func() { facts[i], failures[i] = r.read(ctx, built) })
	}
	all.Wait()
	databases := map[*api.Task]bool{}
	for i, r := range readers {
		switch {
		case failures[i] != nil:
			return failures[i]
		case r.part != "":
			r.task.Part(r.part).ImageVolumes = facts[i].Volumes
			if facts[i].Database && slices.Contains(r.task.DataContainers(), r.part) {
				r.job.Databases = append(r.job.Databases, api.ContainerName(r.task.Name, r.part))
			}
		default:
			r.task.ImageVolumes = facts[i].Volumes
			r.task.ImagePorts = nil
			if r.job.IsCompose() {
				r.task.ImagePorts = facts[i].Ports
			}
			databases[r.task] = facts[i].Database
		}
	}
	api.MarkDatabases(jobs, databases)
	return nil
}

func (r imageReader) read(ctx context.Context, built []api.BuiltImage) (*api.ImageFacts, error) {
	_, digest := api.SplitPin(r.image)
	switch {
	case r.image == "" || api.TraitsOf(r.task.Driver).Program:
		return &api.ImageFacts{}, nil
	case api.IsClusterImage(r.image):
		if i := r.snapshot.Image(fsm.ImageKey{Namespace: r.job.RootNamespace(), Digest: digest}); i != nil {
			return &i.ImageFacts, nil
		}
		if i := slices.IndexFunc(built, func(b api.BuiltImage) bool { return b.Digest == digest }); i >= 0 {
			ports := api.ImagePortNames(built[i].Ports)
			return &api.ImageFacts{Volumes: cleanPaths(built[i].Volumes), Ports: ports}, nil
		}
		return r.assumedFacts(), nil
	case r.job.NoHost && !api.IsPinned(r.image): // A node's image of that name may belong to somebody else.
		return r.assumedFacts(), nil
	case r.purpose.allowsUnbuilt():
		return r.assumedFacts(), nil
	}
	if err := r.service.lookups.Wait(ctx, r.job.RootNamespace(), share.Soft(maxLookups)); err != nil {
		if !r.changed() {
			return r.assumedFacts(), nil
		}
		return nil, api.Errorf(api.CodeUnavailable, "too many images are being looked up: try again")
	}
	defer r.service.lookups.Release(r.job.RootNamespace(), 1)
	return r.askNodes(ctx, digest != "" && !api.IsLocalPin(digest))
}

func (r imageReader) changed() bool { return r.image != r.before.Image }

// assumedFacts returns the facts to use if no node can read the image. They come from the job's current version, so
// that the job doesn't lose a volume.
func (r imageReader) assumedFacts() *api.ImageFacts {
	current := cmp.Or(r.snapshot.Job(r.job.Name), &api.Job{})
	facts := &api.ImageFacts{Database: current.IsDatabase(api.ContainerName(r.task.Name, r.part))}
	if !r.changed() || r.job.AutoVolumes {
		facts.Volumes = r.before.ImageVolumes
		facts.Ports = r.before.ImagePorts
	}
	return facts
}

// askNodes reads the image's facts on a node. It only pulls the image if the check at the instance's start would come
// too late: the old instance would have stopped by then, or the job needs the facts for its automatic volumes.
func (r imageReader) askNodes(ctx context.Context, pinned bool) (*api.ImageFacts, error) {
	nodes, running := r.nodes()
	stopsFirst := running != nil && r.stopsFirst()
	checkedTooLate := stopsFirst || r.job.AutoVolumes
	needed := r.purpose == ForSubmit && r.changed() && checkedTooLate
	if len(nodes) == 0 {
		if needed && stopsFirst && !r.service.dispatcher.Reaches(running) {
			return nil, api.Errorf(api.CodeConflict, "task %q would stop for an image that no node can read now, so nothing was changed: see 'cube node status %s'", r.task.Name, running.Name)
		}
		return r.assumedFacts(), nil
	}
	facts, err := r.askInTurn(ctx, nodes, pinned, needed)
	switch {
	case err == nil:
		return facts, nil
	case !needed, api.CodeOf(err) == api.CodeNotSupported:
		return r.assumedFacts(), nil
	case errors.Is(err, errPulling):
		return nil, &PendingPull{reader: r, node: nodes[0]}
	case stopsFirst:
		return nil, api.Errorf(api.CodeConflict, "task %q would stop for an image that node %s can't get, so nothing was changed: %v", r.task.Name, nodes[0].Name, err)
	}
	return r.assumedFacts(), nil
}

// stopsFirst reports whether an update stops the task's instance before it starts the new one.
func (r imageReader) stopsFirst() bool {
	if r.task.StopsFirst(r.job.Type) != "" {
		return true
	}
	// The submitted task doesn't have its automatic volumes yet, so look at the current version.
	return r.job.AutoVolumes && r.before.KeepsData()
}

// askInTurn tries the cheapest source first: the nodes' own images, then the registry, and then a pull.
func (r imageReader) askInTurn(ctx context.Context, nodes []*api.Node, pinned, pull bool) (*api.ImageFacts, error) {
	facts, err := r.ask(ctx, nodes, model.FromNode)
	if err == nil {
		return facts, nil
	}
	if pinned && r.changed() {
		facts, err = r.ask(ctx, nodes[:1], model.FromRegistry)
	}
	if err != nil && pull {
		return r.ask(ctx, nodes[:1], model.FromPull)
	}
	return facts, err
}

// nodes returns whom to ask, and a node on which the task runs now, or nil. A node that has had the task comes first.
func (r imageReader) nodes() (nodes []*api.Node, running *api.Node) {
	var own *api.Node
	for row := range r.snapshot.JobRows(r.job.Name) {
		// Skip the job's other tasks. A task that is gone counts, because it may be this one under its old name.
		if row.Task != r.task.Name && r.job.Task(row.Task) != nil {
			continue
		}
		n := r.snapshot.Node(row.Node)
		if r.service.mayAsk(n, r.query(model.FromNode)) {
			own = n
		}
		if row.Wanted() && row.Phase == api.PhaseRunning {
			running = n
		}
		if own != nil && own == running {
			break
		}
	}
	nodes = r.service.nodesToAsk(r.snapshot, r.query(model.FromNode))
	if own != nil {
		nodes = slices.DeleteFunc(nodes, func(n *api.Node) bool { return n == own })
		nodes = slices.Insert(nodes, 0, own)
	}
	return nodes, running
}

func (r imageReader) query(from model.ImageOrigin) model.TagQuery {
	return model.TagQuery{JobImage: model.JobImage{Image: r.image, Job: r.job.Name}, Driver: r.task.Driver,
		NoHost: r.job.NoHost, Volumes: from}
}

var errPulling = errors.New("the pull has not finished")

// PendingPull is the error of a submission that can't be judged until a node has pulled an image.
type PendingPull struct {
	reader imageReader
	node   *api.Node
}

func (p *PendingPull) Error() string {
	return fmt.Sprintf("node %s is pulling image %s", p.node.Name, api.ShortImage(p.reader.image))
}

// Wait returns when the pull has ended. The node fails a pull that makes no progress.
func (p *PendingPull) Wait(ctx context.Context) error {
	for signal.Pause(ctx, pullPause) {
		_, err := p.reader.ask(ctx, []*api.Node{p.node}, model.FromPull)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, errPulling):
			return api.Errorf(api.CodeConflict, "node %s can't get an image, so nothing was changed: %v", p.node.Name, err)
		}
	}
	return ctx.Err()
}

// ask returns the answer of the first node that has one, or else the error of the first node.
func (r imageReader) ask(ctx context.Context, nodes []*api.Node, from model.ImageOrigin) (*api.ImageFacts, error) {
	var first error
	if from == model.FromNode {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, localTimeout)
		defer cancel()
	}
	for _, n := range nodes {
		q := r.query(from)
		image, unknown := api.Interpolate(q.Image, n.Attribute)
		if len(unknown) > 0 {
			return nil, api.Errorf(api.CodeNotSupported, "the image's name depends on the instance")
		}
		q.Image = image
		answer, err := r.service.ask(ctx, n.ID, q)
		switch {
		case err == nil && answer.Pulling:
			return nil, errPulling
		case err == nil:
			reported := cmp.Or(answer.Facts, &api.ImageFacts{})
			return &api.ImageFacts{Volumes: cleanPaths(reported.Volumes), Ports: api.ImagePortNames(reported.Ports),
				Database: reported.Database}, nil
		case api.CodeOf(err) == api.CodeNotSupported:
			return nil, err
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// cleanPaths checks the VOLUMEs that a node or a user has named.
func cleanPaths(paths []string) []string {
	set := map[string]struct{}{}
	for _, p := range paths {
		set[p] = struct{}{}
	}
	return api.ImageVolumePaths(set)
}
