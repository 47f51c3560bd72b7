package command

import (
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// commonCommands returns the commands listed first in the help output, in display order. Each is shorthand for `cube
// task ...`.
func commonCommands() []string {
	return []string{"run", "status", "logs", "stop", "restart", "scale", "exec", "cp", "port-forward"}
}

// hiddenSupervise is the command that a client starts for each raw_exec instance. It is for internal use only.
const hiddenSupervise = "supervise"

// hiddenEdge is the command that runs or stops a node's edge process. Few users need it.
const hiddenEdge = "edge"

// hiddenInstallHelper is the command that 'cube install' runs on the machines.
const hiddenInstallHelper = "install-helper"

// allCommands returns all commands, keyed by name.
func allCommands(m *cli.Meta) map[string]cli.Runner {
	all := map[string]cli.Runner{}
	if m.Agent != nil {
		all["agent"] = m.Agent(m)
	}
	if m.Uninstall != nil {
		all["uninstall"] = m.Uninstall(m)
	}
	if m.Edge != nil {
		all[hiddenEdge] = m.Edge(m)
	}
	if m.InstallHelper != nil {
		all[hiddenInstallHelper] = m.InstallHelper(m)
	}
	if m.Supervise != nil {
		all[hiddenSupervise] = m.Supervise(m)
	}
	for _, c := range leafCommands(m) {
		if strings.HasPrefix(c.Name, "volume ") {
			explainSharedOnError(c)
		}
		if c.JobArg {
			findJobArgument(c)
		}
		c.Hint = guesser{all}.hintFor(c.Name)
		all[c.Name] = c
		if verb, ok := strings.CutPrefix(c.Name, "task "); ok && slices.Contains(commonCommands(), verb) {
			short := *c
			short.Name = verb
			short.Description += "\n\nShort for: cube " + c.Name
			all[verb] = &short
		}
	}
	for _, n := range commandGroups(m) {
		all[n.name] = n
	}
	return all
}

func leafCommands(m *cli.Meta) []*cli.Command {
	return append(newDeploymentChanges(m),
		newTaskRun(m), newTaskPlan(m), newTaskExplain(m), newTaskValidate(m), newTaskHistory(m), newTaskTimeline(m),
		newTaskInspect(m), newTaskTag(m), newTaskRevert(m),
		newTaskScale(m), newTaskRestart(m), newTaskDispatch(m), newTaskRuns(m),
		newTaskConvert(m), newTaskFmt(m), newTaskInit(m),
		newTaskStatus(m), newTaskStop(m), newTaskLogs(m), newTaskExec(m), newTaskCp(m), newTaskPortForward(m),
		newAllocStatus(m), newAllocStop(m),
		newAccessGrant(m), newAccessRevoke(m), newAccessList(m), newAccessWhy(m), newAccessWhoAmI(m),
		newAudit(m), newAuditVerify(m),
		newSim(m), newTop(m), newClusterStatus(m), newRebalance(m), newRoute(m), newService(m),
		newNodeStatus(m), newNodeEligibility(m), newNodeDrain(m), newNodeRemove(m), newNodeRecover(m),
		newVolumeCreate(m), newVolumeList(m), newVolumeStatus(m), newVolumeMove(m), newVolumeRelease(m),
		newVolumeHandover(m),
		newVolumeDelete(m), newVolumeRestore(m), newVolumeBackupNow(m), newVolumeBackupList(m), newVolumeBackupGet(m),
		newVolumeRecover(m), newVolumeImport(m),
		newVolumeBackupVerify(m), newVolumeBackupRehearse(m), newVolumeBackupExpire(m), newVolumeBackupPassword(m),
		newNodeAccept(m), newInvite(m, api.RoleClient), newServerAccept(m), newInvite(m, api.RoleServer),
		newNamespaceList(m), newNamespaceStatus(m), newNamespaceSet(m), newNamespaceDelete(m),
		newSecretSet(m), newSecretGet(m), newSecretList(m), newSecretHistory(m), newSecretRevert(m), newSecretDelete(m),
		newImagePush(m), newImageList(m), newImageDelete(m),
		newCertificateSet(m), newCertificateList(m), newCertificateDelete(m), newCertificateRenew(m), newNodeEdge(m),
		newNodeRename(m), newRouteMaintenance(m), newRouteLogs(m), newRoutePaths(m), newRouteAdopt(m),
		newServerMembers(m), newServerRestartLock(m),
		newTrustStatus(m), newTrustRoot(m), newTrustRotate(m), newRevokeInvite(m), newRecoveryKey(m),
		newEvents(m), newDeploymentList(m), newDeploymentStatus(m),
		newRaftListPeers(m), newRaftRecover(m),
		newBackupSave(m), newBackupList(m), newBackupNow(m), newBackupRestore(m), newOperatorResume(m),
		newNotifyTest(m),
		newTokenCreate(m), newTokenList(m), newTokenRevoke(m), newAccessInvite(m), newLogin(m), newLogout(m),
		newUI(m), newOperatorNetwork(m), newSettingsApply(m), newSettingsShow(m),
		newOperatorDoctor(m), newOperatorAlerts(m), newOperatorDashboard(m),
		newInstall(m), newAgentReload(m), newAgentTakeOver(m),
		newVersion(m), newDocs(m),
	)
}

// subcommands returns the words that can follow parent, sorted and without the hidden commands. parent is a command's
// name with a trailing space, or "" for the top level.
func subcommands(commands map[string]cli.Runner, parent string) []string {
	var words []string
	for name := range commands {
		word, ok := strings.CutPrefix(name, parent)
		if !ok || strings.Contains(word, " ") {
			continue
		}
		if !slices.Contains([]string{hiddenSupervise, hiddenEdge, hiddenInstallHelper}, name) {
			words = append(words, word)
		}
	}
	slices.Sort(words)
	return words
}

// commandGroups returns the parent commands, such as `cube task`. Nested groups come before their parents.
func commandGroups(m *cli.Meta) []*commandGroup {
	return []*commandGroup{
		{meta: m, name: "operator network", synopsis: "Show the private network",
			description: "Tasks reach each other over a private network, which works without any settings.",
			example:     "$ cube operator network status"},
		{meta: m, name: "operator raft", synopsis: "List Raft peers and recover a lost quorum",
			description: "Raft peers are the servers that store the cluster's state and vote on changes.",
			example:     "$ cube operator raft list-peers"},
		{meta: m, name: "operator backup", synopsis: "Back up and restore the cluster's state",
			description: `
A backup contains the cluster's state, but no volumes or logs. You can save one to a file at any time. If the settings
have a backup block, the leader also writes backups to a directory or an S3-compatible store, and verifies them.`,
			example: "$ cube operator backup list"},
		{meta: m, name: "operator notify", synopsis: "Test notification webhooks",
			description: `
If the settings have a notify block, the leader posts a message to a webhook when a deployment, an instance, a node or a
backup fails.`,
			example: "$ cube operator notify test"},
		{meta: m, name: "operator trust", synopsis: "Manage the root certificate and invitations",
			description: "Machines identify each other by certificates, which Cube issues and renews automatically.",
			example:     "$ cube operator trust status"},
		{meta: m, name: "operator", synopsis: "Check, back up and repair the cluster",
			description: "Commands for cluster operators.",
			example:     "$ cube operator raft list-peers"},
		{meta: m, name: "deployment", synopsis: "Inspect, promote, pause and fail deployments",
			description: `
A deployment rolls out one version of a service job. It ends when all instances run that version and are healthy, when
it fails, or when a newer version is submitted.`,
			example: "$ cube deployment status web"},
		{meta: m, name: "task", synopsis: "Run and manage tasks",
			description: `
A task runs one or more instances of an image or command. A task file defines one or more tasks. Each task belongs to
a job, which is named after the task by default. The <name> argument is a job name, or job/task to select a single
task. In a project's directory, a task's name is enough.`,
			example: `
$ cube task init
$ cube task run web.hcl
$ cube task status web
$ cube task logs web -f
$ cube task stop web`},
		{meta: m, name: "alloc", synopsis: "Inspect or stop a single instance",
			description: `
An allocation is one instance of a task on a node, such as web[0]. You can shorten its ID to any unique prefix.`,
			example: "$ cube alloc status 3afe8858"},
		{meta: m, name: "node", synopsis: "Add, inspect, drain and remove nodes",
			description: `
A node is a machine that runs a Cube client. You can refer to it by name, ID, or any unique prefix of the ID.`,
			example: "$ cube node status"},
		{meta: m, name: "volume", synopsis: "Manage volumes on nodes",
			description: `
A volume is a directory on one node that tasks can mount. Its data persists after instances stop. To get one, add a
volume block to a task, as shown below. You can also use these commands, or the node's agent configuration.`,
			example: `
$ cube volume create -node n1 db-data
$ cube volume list

volume "db-data" {
  destination = "/data"  # the path in the container
}`},
		{meta: m, name: "volume backup", synopsis: "Create, list, read and verify backups of volumes",
			description: `
Once the cluster has a store, Cube backs up every volume to it, unless the task file says backup = false. To get its files
back, use 'cube volume restore'.`,
			example: "$ cube volume backup list"},
		{meta: m, name: "access", synopsis: "Manage roles and access",
			description: `
A grant gives a role to a person, a token or a server's local user, either in one namespace or in all of them. Without
a grant, only root and the user who started a server have access.`,
			example: `
$ cube access grant unix:bob developer -namespace shop
$ cube access why unix:bob exec shop:web`},
		{meta: m, name: "namespace", synopsis: "List namespaces, set quotas and delete previews",
			description: `
A namespace groups the jobs of a team or environment. For example, shop:web is the job web in the namespace shop. You
don't have to create a namespace before you use it.`,
			example: "$ cube namespace list"},
		{meta: m, name: "secret", synopsis: "Manage passwords, keys and other secrets",
			description: `
A secret is an encrypted value that tasks receive as a file or environment variable. A job can only use secrets from
its own namespace.`,
			example: `
$ cube secret set db-password
$ cube secret list

env {  # in a task
  DB_PASSWORD = secret("db-password")
}`},
		{meta: m, name: "image", synopsis: "Upload images without a registry",
			description: `
The servers can store images and send them to the nodes, so you don't need a registry. A job can only use images from
its own namespace.`,
			example: `
$ cube image push web:7
$ cube image list`},
		{meta: m, name: "certificate", synopsis: "Manage certificates for HTTPS",
			description: `
Cube gets and renews certificates for your routes automatically. You only need a custom certificate for a private
domain, or an authority that doesn't support ACME.

For wildcards, and for hosts that the authority can't reach, add your DNS provider to the cluster's settings, and run
'cube settings apply':

    acme {
      dns "example.com" {
        provider = "cloudflare"
        token    = env("CLOUDFLARE_API_TOKEN")
      }
    }

For your own name server, use the provider "rfc2136" with a TSIG key, and add
server = "ns1.example.com".`,
			example: "$ cube certificate set shop -cert fullchain.pem -key privkey.pem"},
		{meta: m, name: "settings", synopsis: "Set up backups, webhooks, DNS and sign-on",
			description: `
The cluster's settings are one HCL file with the blocks backup, notify, acme, oidc, scheduling, ui and network. The
servers store them, so they also hold for every machine that you add later.`,
			example: `
$ cube settings show > cluster.hcl
$ cube settings apply cluster.hcl`},
		{meta: m, name: "token", synopsis: "Create, list and revoke API tokens",
			description: "A token lets a CI job, a monitoring system or a person use the cluster from another machine.",
			example:     "$ cube token create deploy -role ci"},
		{meta: m, name: "cluster", synopsis: "Show cluster health",
			description: "Shows the state of all servers, nodes and jobs.",
			example:     "$ cube cluster status"},
		{meta: m, name: "server", synopsis: "List cluster members and manage servers",
			description: `
Servers store the cluster's state and schedule instances. Three servers tolerate one failure, and two tolerate none.

To add a server, run 'cube agent -server -join HOST' on its machine, and accept the code that it prints. To make a
client a server too, restart its agent with both -server and -client. Its instances keep running. To remove a server,
use 'cube node remove'.`,
			example: "$ cube server members"},
	}
}
