package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/share"
	"cube/internal/model"
)

const (
	// lookupTimeout limits all lookups of a submission. Clients wait for 30 seconds.
	lookupTimeout = 15 * time.Second
	// maxLookups is the number of lookups in flight.
	maxLookups = 16
	// maxAskedNodes is how many nodes may fail at one tag. Not every node has a login, or a route to the registry.
	maxAskedNodes = 3
	// maxCandidates is enough to tell one machine from several. Looking at thousands would slow every submission.
	maxCandidates = 16
)

// lookup is what the nodes said about a tag. If digest and err are both empty, the image only exists on nodes.
type lookup struct {
	digest   string
	node     string // the name of the node that answered
	err      error
	machines int // how many could have been asked, up to maxCandidates
	// outdated means that a job runs the tag unpinned, and has another image than the registry.
	outdated bool
}

// lookUp asks for the digest of a tag that the uses share. Servers never contact a registry themselves.
func (s *Service) lookUp(ctx context.Context, snapshot *fsm.Snapshot, uses []*tagUse, pull api.PullPolicy) (l lookup) {
	u := uses[0]
	if err := s.lookups.Wait(ctx, u.job.RootNamespace(), share.Soft(maxLookups)); err != nil {
		return lookup{err: errors.New("too many images are being looked up")}
	}
	defer s.lookups.Release(u.job.RootNamespace(), 1)
	q := u.query()
	q.Pinned = q.NoHost || slices.ContainsFunc(uses, func(u *tagUse) bool { return u.digest() != "" })
	wantsUpdates := func(u *tagUse) bool { return u.task.Pull != api.PullMissing }
	q.Local = pull != api.PullAll && !slices.ContainsFunc(uses, wantsUpdates)
	nodes := s.nodesToAsk(snapshot, q)
	l.machines = countMachines(nodes)
	for _, n := range nodes[:min(len(nodes), maxAskedNodes)] {
		answer, err := s.ask(ctx, n.ID, q)
		if err == nil && (answer.Digest != "" || q.Pinned) {
			err = api.CheckDigest(answer.Digest)
		}
		if err == nil {
			outdated := func(u *tagUse) bool {
				return u.runsUnpinned() && !q.NoHost && s.runsOther(ctx, snapshot, u, answer.Digest)
			}
			return lookup{digest: answer.Digest, node: n.Name, machines: l.machines,
				outdated: answer.Digest != "" && slices.ContainsFunc(uses, outdated)}
		}
		l.err = cmp.Or(l.err, fmt.Errorf("on %s, %w", n.Name, err))
	}
	if len(nodes) == 0 {
		l.err = errors.New("no node that may use it is ready")
	}
	return l
}

// countMachines counts agents on one machine once, because they share its images.
func countMachines(nodes []*api.Node) int {
	hosts := map[string]bool{}
	for _, n := range nodes {
		host, _ := n.Attribute("attr.hostname")
		hosts[host] = true
	}
	return len(hosts)
}

// nodesToAsk returns some nodes on which the job may use the image. A node could name any digest of the repository,
// such as an old and vulnerable one, so a server's own node comes first. Those that run the job are next.
func (s *Service) nodesToAsk(snapshot *fsm.Snapshot, q model.TagQuery) (nodes []*api.Node) {
	add := func(n *api.Node) {
		if s.mayAsk(n, q) && !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	for _, server := range s.replica.Servers() { // In gossip alone, any agent can call itself a server.
		if m, _ := s.roster.Server(string(server.ID)); nodes == nil && s.roster.ServerOn(m.NodeID) == m.ID {
			add(snapshot.Node(m.NodeID))
		}
	}
	for row := range snapshot.JobRows(q.Job) {
		if len(nodes) == maxCandidates {
			break
		}
		if row.Live() {
			add(snapshot.Node(row.Node))
		}
	}
	for n := range snapshot.Nodes() {
		if len(nodes) == maxCandidates {
			break
		}
		add(n)
	}
	return nodes
}

func (s *Service) mayAsk(n *api.Node, q model.TagQuery) bool {
	return s.dispatcher.Reaches(n) && n.Drivers[q.Driver].Healthy &&
		n.Access.AllowsImage(api.NamespaceOf(q.Job), q.NoHost, q.Image)
}

// lacksSession reports whether no node can be asked about a tag, although one might be able to answer.
func (s *Service) lacksSession(uses []*tagUse) bool {
	snapshot, q := s.replica.Snapshot(), uses[0].query()
	for n := range snapshot.Nodes() {
		if n.Status == api.NodeReady && n.Drivers[q.Driver].Healthy {
			return len(s.nodesToAsk(snapshot, q)) == 0
		}
	}
	return false
}

// runsOther reports whether a node of the task is known to have another image under the tag.
func (s *Service) runsOther(ctx context.Context, snapshot *fsm.Snapshot, u *tagUse, digest string) bool {
	q, asked := u.query(), map[string]bool{}
	q.Copies = true
	other := func(c model.ImageCopy) bool { return !slices.Contains(c.Digests, digest) }
	for row := range snapshot.JobRows(u.job.Name) {
		if row.Task != u.task.Name || !row.Live() {
			continue
		}
		if asked[row.Node] {
			continue
		}
		asked[row.Node] = true
		if answer, err := s.ask(ctx, row.Node, q); err == nil && slices.ContainsFunc(answer.Copies, other) {
			return true
		}
	}
	return false
}

func (s *Service) ask(ctx context.Context, node string, q model.TagQuery) (*model.TagAnswer, error) {
	w, err := s.dispatcher.WorkerOf(node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, model.RegistryTimeout+time.Second)
	defer cancel()
	answer, err := w.LookUpTag(ctx, q)
	if err != nil && ctx.Err() != nil {
		err = errors.New("the agent did not respond in time")
	}
	return answer, err
}
