package fsm

import (
	"cube/api"
	"cube/fsm/deployment"
	"cube/fsm/rowtree"
	"cube/fsm/timeline"
	"cube/internal/model"
)

// tables holds the replicated data and its indexes. Copying takes constant time because tree nodes are shared and
// copied on write. Each table has an entry in schema.
type tables struct {
	index      uint64
	now        int64 // highest timestamp of any command, in Unix nanoseconds
	clusterID  string
	text       model.IDText
	fsmVersion uint16
	ancestry   api.Ancestry // immutable once stored
	epoch      uint32
	counter    uint32             // counter value of the last ID issued in this epoch
	changed    [tableCount]uint64 // index of the latest change, by table
	deleted    [tableCount]uint64 // index of the latest deletion, by table
	freed      uint64             // index at which resources were last freed (see resourcesFreed)
	names      []string           // names is indexed by handle. Handle 0 is unused.

	settings    *api.Settings // immutable once stored; nil until they are set
	network     api.Network   // derived from settings
	addresses   addressTables
	jobs        jobTables
	nodes       nodeTables
	allocations allocationTables
	ports       portTables
	claims      rowtree.Dense[claim] // device claims
	volumes     volumeTables
	trust       trustTables
	quotas      quotaTable
	previews    previewTable
	stored      storedTable
	routes      rowtree.Tree[routeRow]
	hostJobs    rowtree.Tree[hostJob]
	secrets     rowtree.Dense[*Secret]
	images      rowtree.Dense[*api.Image]
	evaluations evaluationTables
	requests    requestTable
	grants      rowtree.Tree[api.Grant]
	tokens      rowtree.Tree[StoredToken]
	audit       AuditTail
	deployments deployment.Table
	timeline    timeline.Table

	certificates  certificateTables
	notifications notificationQueue
	problems      []*model.ProblemRecord // by receiver and ID

	hold           hold
	refusedUploads []model.RefusedUpload
	hostBindings   rowtree.Tree[api.HostBinding]
	writeLocks     []api.WriteLock // copy-on-write
	leases         []Lease         // copy-on-write; by node and volume
	recoveries     []Recovery      // copy-on-write
}

// tableSchema says how a part of tables is created, isolated from snapshots, persisted and restored.
type tableSchema struct {
	create func(t *tables) // nil if the zero value is ready to use
	// isolate gives c, a shallow copy of t, its own trees. It is nil if there are none, or if another entry does so.
	isolate func(c, t *tables)

	section uint8                              // permanent tag in snapshot files; 0 if the table is derived
	persist func(t *tables, k *snapshotWriter) // writes all rows
	restore func(l *loader, r *reader)         // reads one row, and can rely on the tables that are listed earlier
}

// schema lists all tables, in the order of their sections in a snapshot file. Add new ones at the end. The tests in
// tables_test.go find every field of tables, and fail if it isn't isolated or doesn't survive a restore.
var schema = []tableSchema{
	{
		section: sectionState,
		persist: (*tables).persistState,
		restore: (*loader).restoreState,
	},
	{
		create:  func(t *tables) { t.names = make([]string, 1) },
		section: 2,
		persist: (*tables).persistNames,
		restore: (*loader).restoreName,
	},
	{
		create:  func(t *tables) { t.requests = newRequestTable() },
		isolate: func(c, t *tables) { c.requests = t.requests.copy() },
		section: 3,
		persist: func(t *tables, k *snapshotWriter) { t.requests.persist(k) },
		restore: (*loader).restoreRequest,
	},
	{
		create:  func(t *tables) { t.nodes = newNodeTables() },
		isolate: func(c, t *tables) { c.nodes = t.nodes.copy() },
		section: 4,
		persist: func(t *tables, k *snapshotWriter) { t.nodes.persist(k) },
		restore: (*loader).restoreNode,
	},
	{
		create:  func(t *tables) { t.jobs = newJobTables() },
		isolate: func(c, t *tables) { c.jobs = t.jobs.copy() },
		section: 5,
		persist: (*tables).persistJobs,
		restore: (*loader).restoreJob,
	},
	{ // The namespaces' host access is derived from the jobs.
		create:  func(t *tables) { t.hostJobs = newHostJobs() },
		isolate: func(c, t *tables) { c.hostJobs = t.hostJobs.Copy() },
	},
	{ // The stored bytes are derived from the jobs, secrets and images.
		create:  func(t *tables) { t.stored = newStoredTable() },
		isolate: func(c, t *tables) { c.stored.Tree = t.stored.Copy() },
	},
	{ // The routes are derived from the jobs.
		create:  func(t *tables) { t.routes = newRoutes() },
		isolate: func(c, t *tables) { c.routes = t.routes.Copy() },
	},
	{
		section: 6,
		persist: func(t *tables, k *snapshotWriter) { t.jobs.persistCompleted(k) },
		restore: (*loader).restoreCompleted,
	},
	{
		create:  func(t *tables) { t.allocations = newAllocationTables() },
		isolate: func(c, t *tables) { c.allocations = t.allocations.copy() },
		section: 7,
		persist: (*tables).persistAllocations,
		restore: (*loader).restoreAllocation,
	},
	{
		create:  func(t *tables) { t.ports = newPortTables() },
		isolate: func(c, t *tables) { c.ports = t.ports.copy() },
		section: 8,
		persist: func(t *tables, k *snapshotWriter) { t.ports.persistQuarantines(k) },
		restore: (*loader).restoreQuarantine,
	},
	{
		create:  func(t *tables) { t.evaluations = newEvaluationTables() },
		isolate: func(c, t *tables) { c.evaluations = t.evaluations.copy() },
		section: 9,
		persist: func(t *tables, k *snapshotWriter) { t.evaluations.persist(k) },
		restore: (*loader).restoreEvaluation,
	},
	{
		create:  func(t *tables) { t.claims = newClaims() },
		isolate: func(c, t *tables) { c.claims = t.claims.Copy() },
		section: 10,
		persist: (*tables).persistClaims,
		restore: (*loader).restoreClaims,
	},
	{
		create:  func(t *tables) { t.deployments = deployment.New() },
		isolate: func(c, t *tables) { c.deployments = t.deployments.Copy() },
		section: 11,
		persist: (*tables).persistDeployments,
		restore: (*loader).restoreDeployment,
	},
	{
		create:  func(t *tables) { t.timeline = timeline.New() },
		isolate: func(c, t *tables) { c.timeline = t.timeline.Copy() },
		section: 12,
		persist: (*tables).persistTimeline,
		restore: (*loader).restoreTimeline,
	},
	{
		section: 13,
		persist: func(t *tables, k *snapshotWriter) { t.allocations.persistTrackers(k) },
		restore: (*loader).restoreTracker,
	},
	{
		section: 14,
		persist: func(t *tables, k *snapshotWriter) { t.nodes.persistRebalance(k) },
		restore: (*loader).restoreRebalance,
	},
	{
		create:  func(t *tables) { t.volumes = newVolumeTables() },
		isolate: func(c, t *tables) { c.volumes = t.volumes.copy() },
		section: 15,
		persist: func(t *tables, k *snapshotWriter) { persistJSON(k, t.volumes.bySlot) },
		restore: (*loader).restoreBinding,
	},
	{
		section: 16,
		persist: func(t *tables, k *snapshotWriter) { t.volumes.persistMoves(k) },
		restore: (*loader).restoreVolumeMove,
	},
	{
		create:  func(t *tables) { t.trust = newTrustTables() },
		isolate: func(c, t *tables) { c.trust = t.trust.copy() },
		section: 17,
		persist: func(t *tables, k *snapshotWriter) { t.trust.persist(k) },
		restore: func(l *loader, r *reader) { l.trust.restore(r) },
	},
	{
		create:  func(t *tables) { t.grants = newGrants() },
		isolate: func(c, t *tables) { c.grants = t.grants.Copy() },
		section: 18,
		persist: func(t *tables, k *snapshotWriter) { persistJSON(k, t.grants) },
		restore: (*loader).restoreGrant,
	},
	{
		section: 19,
		persist: (*tables).persistAudit,
		restore: (*loader).restoreAuditLine,
	},
	{
		isolate: func(c, t *tables) { c.quotas = t.quotas.copy() },
		section: 20,
		persist: func(t *tables, k *snapshotWriter) { t.quotas.persist(k) },
		restore: (*loader).restoreQuota,
	},
	{
		create:  func(t *tables) { t.secrets = newSecrets() },
		isolate: func(c, t *tables) { c.secrets = t.secrets.Copy() },
		section: 21,
		persist: (*tables).persistSecrets,
		restore: (*loader).restoreSecret,
	},
	{
		create:  func(t *tables) { t.tokens = newTokens() },
		isolate: func(c, t *tables) { c.tokens = t.tokens.Copy() },
		section: 22,
		persist: func(t *tables, k *snapshotWriter) { persistJSON(k, t.tokens) },
		restore: (*loader).restoreToken,
	},
	{
		create:  func(t *tables) { t.certificates = newCertificateTables() },
		isolate: func(c, t *tables) { c.certificates = t.certificates.copy() },
		section: 23,
		persist: func(t *tables, k *snapshotWriter) { t.certificates.persist(k) },
		restore: func(l *loader, r *reader) { l.certificates.restore(r) },
	},
	{
		create:  func(t *tables) { t.images = newImages() },
		isolate: func(c, t *tables) { c.images = t.images.Copy() },
		section: 24,
		persist: (*tables).persistImages,
		restore: (*loader).restoreImage,
	},
	{
		section: 25,
		persist: func(t *tables, k *snapshotWriter) { t.notifications.persist(k) },
		restore: func(l *loader, r *reader) { l.notifications.restore(r) },
	},
	{
		section: 26,
		persist: (*tables).persistSettings,
		restore: (*loader).restoreSettings,
	},
	{
		create:  func(t *tables) { t.addresses = newAddressTables() },
		isolate: func(c, t *tables) { c.addresses = t.addresses.copy() },
		section: 27,
		persist: (*tables).persistAddresses,
		restore: (*loader).restoreAddress,
	},
	{
		section: 28,
		persist: func(t *tables, k *snapshotWriter) { persistJSON(k, t.volumes.backups) },
		restore: (*loader).restoreBackedUpVolume,
	},
	{
		section: 29,
		persist: (*tables).persistMaintenance,
		restore: (*loader).restoreMaintenance,
	},
	{
		section: 30,
		persist: func(t *tables, k *snapshotWriter) { persistJSON(k, t.volumes.rows) },
		restore: (*loader).restoreVolume,
	},
	{
		section: 31,
		persist: (*tables).persistRouteFailures,
		restore: (*loader).restoreRouteFailures,
	},
	{
		section: 32,
		persist: (*tables).persistRefusedUploads,
		restore: func(l *loader, r *reader) { r.json(&l.refusedUploads) },
	},
	{
		section: 33,
		persist: (*tables).persistPreviews,
		restore: func(l *loader, r *reader) { r.json(&l.previews) },
	},
	{
		section: 34,
		persist: (*tables).persistWriteLocks,
		restore: (*loader).restoreWriteLock,
	},
	{
		create:  func(t *tables) { t.hostBindings = newHostBindings() },
		isolate: func(c, t *tables) { c.hostBindings = t.hostBindings.Copy() },
		section: 35,
		persist: func(t *tables, k *snapshotWriter) { persistJSON(k, t.hostBindings) },
		restore: (*loader).restoreHostBinding,
	},
	{
		section: 36,
		persist: (*tables).persistHold,
		restore: func(l *loader, r *reader) { r.json(&l.hold) },
	},
	{
		section: 37,
		persist: (*tables).persistProblems,
		restore: (*loader).restoreProblem,
	},
	{
		section: 38,
		persist: (*tables).persistLeases,
		restore: (*loader).restoreLease,
	},
	{
		section: 39,
		persist: (*tables).persistRecoveries,
		restore: (*loader).restoreRecovery,
	},
}

func newTables() (t tables) {
	for _, table := range schema {
		if table.create != nil {
			table.create(&t)
		}
	}
	return t
}

// snapshot returns a copy-on-write clone of the tables. Only the writer may call it, because it marks the nodes of the
// trees as shared.
func (s *state) snapshot() *Snapshot {
	c := &Snapshot{s.tables}
	for _, table := range schema {
		if table.isolate != nil {
			table.isolate(&c.tables, &s.tables)
		}
	}
	return c
}
