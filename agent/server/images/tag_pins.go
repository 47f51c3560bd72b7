package images

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"cube/api"
	"cube/fsm"
)

// TagPins reports on the tags of a submission.
type TagPins struct {
	Warnings []api.Problem
	Nodes    []string // the names of the nodes that gave a digest, for the audit log
}

// PinTags adds a digest to each image that the jobs take from a registry, so that a version always runs the same code.
// An image that a Compose project takes from its node gets a local pin instead. PinTags modifies the jobs, which the
// caller must have authorized. Only the leader can look up tags.
func (s *Service) PinTags(ctx context.Context, jobs []*api.Job, pull api.PullPolicy, p Purpose) (TagPins, error) {
	var pins TagPins
	if err := pull.Check(); err != nil {
		return pins, err
	}
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if p != ForSimulate { // A simulation runs nothing, asks no node about an image, and works on any server.
		if err := s.checkWrittenPins(limited, jobs); err != nil {
			return pins, err
		}
	}
	local, err := s.pinLocalImages(limited, jobs, pull, p)
	if err != nil {
		return pins, err
	}
	pins.Warnings = local.warnings
	tags := tagsOf(s.replica.Snapshot(), jobs)
	lookups, err := s.lookUpAll(limited, tags, pull, func(u *tagUse) bool {
		// The node's image may be the older one, so only the registry knows if -pull would help.
		return local.outdated[u.image] || u.asksRegistry(pull, p)
	})
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return pins, err
	}
	// Another submission may have moved a pin while the nodes were asked.
	for i, uses := range tagsOf(s.replica.Snapshot(), jobs) {
		l := lookups[i]
		if l.err != nil && pull == api.PullAll {
			return pins, api.Errorf(api.CodeConflict, "cannot look up image %s, so nothing was changed: %v",
				*uses[0].image, l.err)
		}
		for _, u := range uses {
			digest := u.chooseDigest(uses, l, pull)
			if err := u.checkResolved(digest, l); err != nil {
				return pins, err
			}
			pins.Warnings = append(pins.Warnings, u.warnings(digest, l)...)
			if digest != "" {
				*u.image += "@" + digest
			}
		}
		if l.digest != "" && !slices.Contains(pins.Nodes, l.node) {
			pins.Nodes = append(pins.Nodes, l.node)
		}
	}
	return pins, nil
}

// lookUpAll returns a lookup for each tag. It is empty unless one of the tag's uses needs it.
func (s *Service) lookUpAll(ctx context.Context, tags [][]*tagUse, pull api.PullPolicy,
	needs func(*tagUse) bool) ([]lookup, error) {
	lookups := make([]lookup, len(tags))
	if !slices.ContainsFunc(slices.Concat(tags...), needs) {
		return lookups, nil
	}
	if err := s.awaitNodes(ctx, slices.ContainsFunc(tags, s.lacksSession)); err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	var all sync.WaitGroup
	for i, uses := range tags {
		if slices.ContainsFunc(uses, needs) {
			all.Go(func() { lookups[i] = s.lookUp(ctx, snapshot, uses, pull) })
		}
	}
	all.Wait()
	return lookups, nil
}

// awaitNodes fails unless this server leads. A new leader doesn't know yet which nodes it can reach.
func (s *Service) awaitNodes(ctx context.Context, lacksSession bool) error {
	leadership, err := s.replica.CurrentLeadership()
	if err != nil || !lacksSession {
		return err
	}
	return s.dispatcher.AwaitSessions(ctx, leadership)
}

// tagsOf groups the uses by namespace, driver and tag. The order only depends on the jobs.
func tagsOf(snapshot *fsm.Snapshot, jobs []*api.Job) (tags [][]*tagUse) {
	index := map[[3]string]int{}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			for _, image := range t.ImageNames() {
				tag, digest := api.SplitPin(*image)
				if tag == "" || digest != "" {
					continue
				}
				key := [3]string{j.Namespace(), t.Driver, tag}
				if _, known := index[key]; !known {
					index[key] = len(tags)
					tags = append(tags, nil)
				}
				u := newTagUse(snapshot, j, t, image, tag)
				tags[index[key]] = append(tags[index[key]], u)
			}
		}
	}
	return tags
}
