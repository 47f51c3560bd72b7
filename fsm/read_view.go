package fsm

import (
	"github.com/tidwall/btree"

	"cube/api"
	"cube/fsm/deployment"
	"cube/fsm/rowtree"
	"cube/fsm/timeline"
)

// Snapshot is a point-in-time view of the state. It is immutable and safe for concurrent use. Returned values are
// shared and must be copied before being modified. A snapshot keeps old rows in memory, so do not hold on to it longer
// than necessary.
type Snapshot struct{ tables }

// tables holds the replicated data and its indexes. Copying takes constant time because tree nodes are shared and
// copied on write.
type tables struct {
	index      uint64
	now        int64 // highest timestamp of any command, in Unix nanoseconds
	clusterID  string
	text       api.IDText
	fsmVersion uint16
	epoch      uint32
	counter    uint32             // counter value of the last ID issued in this epoch
	changed    [tableCount]uint64 // index of the latest change, by table
	deleted    [tableCount]uint64 // index of the latest deletion, by table
	freed      uint64             // index at which resources were last freed (see resourcesFreed)
	names      []string           // names is indexed by handle. Handle 0 is unused.

	jobs        jobTables
	nodes       nodeTables
	allocations allocationTables
	ports       portTables
	claims      *btree.BTreeG[claim] // device claims
	volumes     volumeTables
	trust       trustTables
	quotas      quotaTable
	routes      rowtree.Tree[routeRow]
	secrets     *btree.BTreeG[*Secret]
	images      *btree.BTreeG[*api.Image]
	evaluations evaluationTables
	requests    requestTable
	grants      rowtree.Tree[api.Grant]
	tokens      rowtree.Tree[StoredToken]
	audit       AuditTail
	deployments deployment.Table
	timeline    timeline.Table

	certificates  certificateTables
	notifications notificationQueue
}

func newTables() tables {
	return tables{
		names: make([]string, 1), routes: newRoutes(),
		jobs: newJobTables(), nodes: newNodeTables(), allocations: newAllocationTables(), ports: newPortTables(),
		claims: newClaims(), volumes: newVolumeTables(), trust: newTrustTables(), grants: newGrants(),
		tokens: newTokens(), certificates: newCertificateTables(),
		evaluations: newEvaluationTables(), requests: newRequestTable(), deployments: deployment.New(),
		timeline: timeline.New(), secrets: newSecrets(), images: newImages(),
	}
}

// copy returns a copy-on-write clone of t. Only the writer may call it, because it marks the nodes of t's trees as
// shared.
func (t *tables) copy() tables {
	c := *t
	c.grants = t.grants.Copy()
	c.routes = t.routes.Copy()
	c.quotas = t.quotas.copy()
	c.tokens = t.tokens.Copy()
	c.jobs, c.nodes, c.allocations = t.jobs.copy(), t.nodes.copy(), t.allocations.copy()
	c.ports, c.claims = t.ports.copy(), t.claims.Copy()
	c.secrets = t.secrets.Copy()
	c.images = t.images.Copy()
	c.volumes = t.volumes.copy()
	c.trust = t.trust.copy()
	c.certificates = t.certificates.copy()
	c.evaluations, c.requests, c.deployments, c.timeline = t.evaluations.copy(), t.requests.copy(),
		t.deployments.Copy(), t.timeline.Copy()
	return c
}

// treeDegree is the B-tree degree. This value performed best in benchmarks with rows of about 100 bytes: inserts cost
// half as much as with degree 8, and copies cost no more than with degree 64.
const treeDegree = 32

// newTree returns an empty tree with internal locking disabled, since the machine's lock protects writes and readers
// use copies.
func newTree[T any](less func(a, b T) bool) *btree.BTreeG[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: treeDegree})
}

// Index returns the index of the latest log entry in the snapshot.
func (s *Snapshot) Index() uint64 { return s.index }

// ClusterID returns the cluster ID, which is empty until the first log entry is applied.
func (s *Snapshot) ClusterID() string { return s.clusterID }

// Epoch returns the current epoch, which forms the upper half of every new ID. It increases each time an operator
// restores a snapshot.
func (s *Snapshot) Epoch() uint32 { return s.epoch }

// FSMVersion returns the active FSM version (see LatestVersion).
func (s *Snapshot) FSMVersion() uint16 { return s.fsmVersion }

// Text returns the codec used to format and parse IDs.
func (s *Snapshot) Text() api.IDText { return s.text }

// Now returns the state machine's logical time in Unix nanoseconds: the highest timestamp of any applied command.
func (s *Snapshot) Now() int64 { return s.now }

// Due returns the next time a port quarantine is due to expire or be deleted, in Unix nanoseconds, or 0 if there are no
// quarantines. The logical clock only advances when an entry is applied, so nothing would expire on an idle cluster.
// The leader therefore commits an empty Reap at the returned time.
func (s *Snapshot) Due() int64 {
	first, _ := s.ports.expiry.Min()
	return first.until
}
