package rest

import "cube/api"

// Route describes an API endpoint and the capability that it requires.
type Route struct {
	Pattern    string // method and path
	Capability api.Capability
	Scope      Scope
	Action     string // name in the audit log
}

// Scope specifies the namespace in which a caller must have a route's capability.
type Scope int

const (
	// ScopeCluster requires a grant for all namespaces.
	ScopeCluster Scope = iota
	// ScopeName requires the capability in the namespace of the {name} parameter.
	ScopeName
	// ScopeFiltered requires the capability in any namespace. The endpoint must then use api.PermissionsFrom to check
	// the objects that it changes and to filter those that it returns.
	ScopeFiltered
	// ScopeCaller only requires authentication.
	ScopeCaller
)

// This table defines who may use each route. These rows are used both to register handlers and to build request paths,
// so code that uses an unlisted route does not compile.
// After a change, run: go test ./api/rest -run TestRouteDocs -rewrite
var (
	// Jobs
	routeJobs        = Route{"GET /v1/jobs", api.CapRead, ScopeFiltered, "job.list"}
	routeSubmit      = Route{"POST /v1/jobs", api.CapRun, ScopeFiltered, "job.submit"}
	routeValidate    = Route{"POST /v1/validate", api.CapRead, ScopeFiltered, "job.validate"}
	routeFormat      = Route{"POST /v1/fmt", api.CapRead, ScopeFiltered, "job.format"}
	routeVariables   = Route{"POST /v1/variables", api.CapRead, ScopeFiltered, "job.variables"}
	routePlan        = Route{"POST /v1/plan", api.CapRun, ScopeFiltered, "job.plan"}
	routeSimulate    = Route{"POST /v1/simulate", api.CapRead, ScopeCluster, "cluster.simulate"}
	routeJob         = Route{"GET /v1/jobs/{name}", api.CapRead, ScopeName, "job.read"}
	routeJobAllocs   = Route{"GET /v1/jobs/{name}/allocations", api.CapRead, ScopeName, "job.read"}
	routeJobEvals    = Route{"GET /v1/jobs/{name}/evaluations", api.CapRead, ScopeName, "job.read"}
	routeJobVersions = Route{"GET /v1/jobs/{name}/versions", api.CapRead, ScopeName, "job.read"}
	routeJobHistory  = Route{"GET /v1/jobs/{name}/history", api.CapRead, ScopeName, "job.read"}
	routeJobTimeline = Route{"GET /v1/jobs/{name}/timeline", api.CapRead, ScopeName, "job.read"}
	routeExplainJob  = Route{"GET /v1/jobs/{name}/explain", api.CapRead, ScopeName, "job.read"}
	routeStopJob     = Route{"POST /v1/jobs/{name}/stop", api.CapRun, ScopeName, "job.stop"}
	routePurgeJob    = Route{"POST /v1/jobs/{name}/purge", api.CapRun, ScopeName, "job.purge"}
	routeScaleJob    = Route{"POST /v1/jobs/{name}/scale", api.CapRun, ScopeName, "job.scale"}
	routeRestartJob  = Route{"POST /v1/jobs/{name}/restart", api.CapRun, ScopeName, "job.restart"}
	routeRevertJob   = Route{"POST /v1/jobs/{name}/revert", api.CapRun, ScopeName, "job.revert"}
	routeTagJob      = Route{"POST /v1/jobs/{name}/tag", api.CapRun, ScopeName, "job.tag"}
	routeOpenConsole = Route{"POST /v1/jobs/{name}/console", api.CapExec, ScopeName, "job.console"}
	routeDispatchJob = Route{"POST /v1/jobs/{name}/dispatch", api.CapRun, ScopeName, "job.dispatch"}

	// Paged job views for the UI
	routeJobSummaries = Route{"GET /v1/job-summaries", api.CapRead, ScopeFiltered, "job.list"}
	routeJobOverview  = Route{"GET /v1/jobs/{name}/overview", api.CapRead, ScopeName, "job.read"}
	routeJobInstances = Route{"GET /v1/jobs/{name}/instances", api.CapRead, ScopeName, "job.read"}
	routeJobLanes     = Route{"GET /v1/jobs/{name}/lanes", api.CapRead, ScopeName, "job.read"}
	routeJobPlacement = Route{"GET /v1/jobs/{name}/placement", api.CapRead, ScopeName, "job.read"}
	routeJobChanges   = Route{"GET /v1/jobs/{name}/changes", api.CapRead, ScopeName, "job.read"}

	// Deployments and evaluations
	routeDeployments      = Route{"GET /v1/deployments", api.CapRead, ScopeFiltered, "deployment.list"}
	routeDeployment       = Route{"GET /v1/deployments/{id}", api.CapRead, ScopeFiltered, "deployment.read"}
	routeChangeDeployment = Route{"POST /v1/deployments/{id}", api.CapRun, ScopeFiltered, "deployment.change"}
	routeEvaluations      = Route{"GET /v1/evaluations", api.CapRead, ScopeFiltered, "evaluation.list"}
	routeEvaluation       = Route{"GET /v1/evaluations/{id}", api.CapRead, ScopeFiltered, "evaluation.read"}

	// Instances
	routeAllocs    = Route{"GET /v1/allocations", api.CapRead, ScopeFiltered, "instance.list"}
	routeAlloc     = Route{"GET /v1/allocations/{id}", api.CapRead, ScopeFiltered, "instance.read"}
	routeStopAlloc = Route{"POST /v1/allocations/{id}/stop", api.CapRun, ScopeFiltered, "instance.stop"}
	routeLogs      = Route{"GET /v1/allocations/{id}/logs", api.CapLogs, ScopeFiltered, "instance.logs"}
	routeJobLogs   = Route{"GET /v1/jobs/{name}/logs", api.CapLogs, ScopeName, "job.logs"}
	routeExec      = Route{"POST /v1/allocations/{id}/exec", api.CapExec, ScopeFiltered, "instance.exec"}
	routeUsage     = Route{"GET /v1/usage", api.CapRead, ScopeFiltered, "instance.usage"}

	// Nodes
	routeNodes       = Route{"GET /v1/nodes", api.CapRead, ScopeFiltered, "node.list"}
	routeNodeMap     = Route{"GET /v1/map", api.CapRead, ScopeFiltered, "node.list"}
	routeNode        = Route{"GET /v1/nodes/{id}", api.CapRead, ScopeFiltered, "node.read"}
	routeNodeAllocs  = Route{"GET /v1/nodes/{id}/allocations", api.CapRead, ScopeFiltered, "node.read"}
	routeDrainStatus = Route{"GET /v1/nodes/{id}/drain", api.CapRead, ScopeFiltered, "node.read"}
	routeRefused     = Route{"GET /v1/refused-clients", api.CapRead, ScopeFiltered, "node.list"}
	routeRemoveNode  = Route{"POST /v1/nodes/{id}/remove", api.CapNode, ScopeCluster, "node.remove"}
	routeEligibility = Route{"POST /v1/nodes/{id}/eligibility", api.CapNode, ScopeCluster, "node.eligibility"}
	routeDrain       = Route{"POST /v1/nodes/{id}/drain", api.CapNode, ScopeCluster, "node.drain"}
	routeCancelDrain = Route{"POST /v1/nodes/{id}/drain/cancel", api.CapNode, ScopeCluster, "node.drain.cancel"}

	// Routes and services
	routeRoutes      = Route{"GET /v1/routes", api.CapRead, ScopeFiltered, "route.list"}
	routeServices    = Route{"GET /v1/services", api.CapRead, ScopeFiltered, "service.list"}
	routeJobServices = Route{"GET /v1/jobs/{name}/services", api.CapRead, ScopeName, "job.read"}

	// Volumes
	routeVolumes       = Route{"GET /v1/volumes", api.CapRead, ScopeFiltered, "volume.list"}
	routeVolumeMoves   = Route{"GET /v1/volume-moves", api.CapRead, ScopeFiltered, "volume.list"}
	routeCreateVolume  = Route{"POST /v1/volumes", api.CapRun, ScopeFiltered, "volume.create"}
	routeDeleteVolume  = Route{"POST /v1/volumes/{name}/delete", api.CapRun, ScopeFiltered, "volume.delete"}
	routeReleaseVolume = Route{"POST /v1/volumes/{name}/release", api.CapRun, ScopeFiltered, "volume.release"}
	routeMoveVolume    = Route{"POST /v1/volumes/{name}/move", api.CapRun, ScopeFiltered, "volume.move"}
	routeCancelMove    = Route{"POST /v1/volumes/{name}/move/cancel", api.CapRun, ScopeFiltered, "volume.move.cancel"}

	// Namespaces
	routeNamespaces = Route{"GET /v1/namespaces", api.CapRead, ScopeFiltered, "namespace.list"}
	routeNamespace  = Route{"GET /v1/namespaces/{name}", api.CapRead, ScopeFiltered, "namespace.read"}
	routeSetQuota   = Route{"POST /v1/namespaces/{name}/quota", api.CapOperator, ScopeCluster, "namespace.quota"}

	// Secrets
	routeSecrets      = Route{"GET /v1/secrets", api.CapSecretUse, ScopeFiltered, "secret.list"}
	routeSecret       = Route{"GET /v1/secrets/{name}", api.CapSecretUse, ScopeName, "secret.history"}
	routeSecretValue  = Route{"GET /v1/secrets/{name}/value", api.CapSecretRead, ScopeName, "secret.get"}
	routeSetSecret    = Route{"PUT /v1/secrets/{name}", api.CapSecretWrite, ScopeName, "secret.set"}
	routeRevertSecret = Route{"POST /v1/secrets/{name}/revert", api.CapSecretWrite, ScopeName, "secret.revert"}
	routeDeleteSecret = Route{"DELETE /v1/secrets/{name}", api.CapSecretWrite, ScopeName, "secret.delete"}

	// Images
	routeImages      = Route{"GET /v1/images", api.CapRead, ScopeFiltered, "image.list"}
	routeBeginPush   = Route{"POST /v1/images/uploads", api.CapRun, ScopeFiltered, "image.upload"}
	routeUploadBlob  = Route{"PUT /v1/images/uploads/{digest}", api.CapRun, ScopeFiltered, "image.upload"}
	routeCommitImage = Route{"POST /v1/images", api.CapRun, ScopeFiltered, "image.push"}
	routeDeleteImage = Route{"POST /v1/images/delete", api.CapRun, ScopeFiltered, "image.delete"}

	// Certificates
	routeCerts      = Route{"GET /v1/certificates", api.CapSecretUse, ScopeFiltered, "certificate.list"}
	routeSetCert    = Route{"POST /v1/certificates/{name}", api.CapSecretWrite, ScopeName, "certificate.set"}
	routeDeleteCert = Route{"POST /v1/certificates/{name}/delete", api.CapSecretWrite, ScopeName, "certificate.delete"}
	routeRenewCert  = Route{"POST /v1/certificates/{name}/renew", api.CapRun, ScopeFiltered, "certificate.renew"}
	routeAllowEdge  = Route{"POST /v1/nodes/{id}/edge", api.CapNode, ScopeCluster, "node.edge"}

	// Rebalances
	routeRebalance       = Route{"GET /v1/rebalance", api.CapRead, ScopeCluster, "rebalance.read"}
	routePlanRebalance   = Route{"POST /v1/rebalance/plan", api.CapRead, ScopeCluster, "rebalance.plan"}
	routeBeginRebalance  = Route{"POST /v1/rebalance", api.CapNode, ScopeCluster, "rebalance.start"}
	routeCancelRebalance = Route{"POST /v1/rebalance/cancel", api.CapNode, ScopeCluster, "rebalance.cancel"}

	// The cluster
	routeHealth     = Route{"GET /v1/health", "", ScopeCaller, "cluster.health"}
	routeOpenAPI    = Route{"GET /v1/openapi.json", "", ScopeCaller, "cluster.openapi"}
	routeStatus     = Route{"GET /v1/status", api.CapRead, ScopeFiltered, "cluster.read"}
	routeDoctor     = Route{"GET /v1/operator/doctor", api.CapNode, ScopeCluster, "cluster.doctor"}
	routeSearch     = Route{"GET /v1/search", api.CapRead, ScopeFiltered, "cluster.search"}
	routeLeader     = Route{"GET /v1/leader", api.CapRead, ScopeFiltered, "cluster.read"}
	routeMembers    = Route{"GET /v1/members", api.CapRead, ScopeFiltered, "cluster.read"}
	routeEvents     = Route{"GET /v1/events", api.CapRead, ScopeFiltered, "cluster.events"}
	routePeers      = Route{"GET /v1/operator/raft/peers", api.CapRead, ScopeFiltered, "cluster.read"}
	routeRemovePeer = Route{"POST /v1/operator/raft/peers/{id}/remove", api.CapOperator, ScopeCluster, "server.remove"}
	routeLeave      = Route{"POST /v1/operator/leave", api.CapOperator, ScopeCluster, "server.leave"}
	routeSnapshot   = Route{"GET /v1/operator/snapshot", api.CapOperator, ScopeCluster, "snapshot.save"}
	routeRestore    = Route{"PUT /v1/operator/snapshot", api.CapOperator, ScopeCluster, "snapshot.restore"}

	routeRestartLock = Route{"POST /v1/operator/restart-lock", api.CapOperator, ScopeCluster, "server.restart-lock"}

	// Backups
	routeBackups       = Route{"GET /v1/operator/backups", api.CapOperator, ScopeCluster, "backup.list"}
	routeBackUp        = Route{"POST /v1/operator/backups", api.CapOperator, ScopeCluster, "backup.now"}
	routeRestoreBackup = Route{"POST /v1/operator/backups/{name}/restore", api.CapOperator, ScopeCluster,
		"backup.restore"}

	// Notifications
	routeTestNotify = Route{"POST /v1/operator/notify/test", api.CapOperator, ScopeCluster, "notify.test"}

	// Machines and keys. The endpoints also require api.CapOperator for any operation on servers.
	routeTrust       = Route{"GET /v1/trust", api.CapRead, ScopeFiltered, "trust.read"}
	routeWaiting     = Route{"GET /v1/trust/waiting", api.CapRead, ScopeFiltered, "node.list"}
	routeAccept      = Route{"POST /v1/trust/accept", api.CapNode, ScopeCluster, "machine.accept"}
	routeInvite      = Route{"POST /v1/trust/invitations", api.CapNode, ScopeCluster, "machine.invite"}
	routeUninvite    = Route{"POST /v1/trust/invitations/{id}/revoke", api.CapNode, ScopeCluster, "machine.uninvite"}
	routeRotateRoot  = Route{"POST /v1/trust/rotate", api.CapOperator, ScopeCluster, "trust.rotate"}
	routeRecoveryKey = Route{"GET /v1/trust/recovery-key", api.CapOperator, ScopeCluster, "trust.recovery-key"}

	// Grants and the audit log
	routeWhoAmI      = Route{"GET /v1/access/whoami", "", ScopeCaller, "access.whoami"}
	routeWhy         = Route{"GET /v1/access/why", "", ScopeCaller, "access.why"}
	routeGrants      = Route{"GET /v1/access/grants", api.CapAccess, ScopeCluster, "access.list"}
	routeGrant       = Route{"POST /v1/access/grants", api.CapAccess, ScopeCluster, "access.grant"}
	routeRevoke      = Route{"POST /v1/access/grants/revoke", api.CapAccess, ScopeCluster, "access.revoke"}
	routeAudit       = Route{"GET /v1/audit", api.CapAudit, ScopeCluster, "audit.read"}
	routeVerifyAudit = Route{"GET /v1/audit/verify", api.CapAudit, ScopeCluster, "audit.verify"}

	// Tokens and logins
	routeTokens      = Route{"GET /v1/access/tokens", api.CapAccess, ScopeCluster, "token.list"}
	routeCreateToken = Route{"POST /v1/access/tokens", api.CapAccess, ScopeCluster, "token.create"}
	routeRevokeToken = Route{"POST /v1/access/tokens/{id}/revoke", api.CapAccess, ScopeCluster, "token.revoke"}
	routeInviteUser  = Route{"POST /v1/access/invitations", api.CapAccess, ScopeCluster, "access.invite"}
	routeLogin       = Route{"POST /v1/access/login", "", ScopeCaller, "access.login"}
	routeLogout      = Route{"POST /v1/access/logout", "", ScopeCaller, "access.logout"}

	// The web UI
	routeCreateCode = Route{"POST /v1/access/codes", api.CapRead, ScopeFiltered, "access.code"}
	routeSignIn     = Route{"POST /v1/access/sign-in", "", ScopeCaller, "access.sign-in"}
	routeSetUIHost  = Route{"POST /v1/operator/ui-host", api.CapOperator, ScopeCluster, "ui.host"}

	// The agent serves these routes itself, behind Guard.
	RouteMetrics  = Route{"GET /v1/metrics", api.CapRead, ScopeFiltered, "cluster.metrics"}
	RouteWatch    = Route{"GET /v1/watch", "", ScopeCaller, "cluster.watch"}
	RouteReload   = Route{"POST /v1/agent/reload", api.CapOperator, ScopeCluster, "agent.reload"}
	RouteProfiles = Route{"GET /debug/pprof/", api.CapOperator, ScopeCluster, "server.profile"}

	RouteMetricsTargets = Route{"GET /v1/metrics/targets", api.CapRead, ScopeFiltered, "cluster.metrics"}
	RouteExecWebSocket  = Route{"GET /v1/allocations/{id}/exec", api.CapExec, ScopeFiltered, "instance.exec"}
)
