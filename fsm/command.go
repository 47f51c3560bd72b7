package fsm

import (
	"fmt"

	"cube/api"
)

// Command is a Raft log entry: a state change together with its author, time and reason.
type Command struct {
	Kind      Kind   // Kind is derived from Body. It is set by Encode and Decode.
	RequestID string // RequestID is used to deduplicate retried API requests. It is empty for all other commands.
	At        int64  // leader's clock, in Unix nanoseconds
	Who       string // Who identifies the user or leader loop that issued the command.
	Why       string // free-form note for debugging
	Body      Body
	// Audit is added to the audit log together with the result. It is nil unless the command was issued by a user.
	Audit   *api.AuditEntry
	Verdict *Verdict // nil unless the command is Guarded
}

// Refused returns the entry that the leader logs in place of a command that it has refused.
func (c *Command) Refused(why error) *Command {
	record := &Command{At: c.At, Who: c.Who, Body: &RecordAccess{}}
	if c.Audit != nil {
		record.Audit = new(*c.Audit)
		record.Audit.Error = api.CodeOf(why)
	}
	return record
}

// Body is a command's payload. Each implementation has a row in commandTypes.
type Body interface {
	// apply runs the command on behalf of who (see Command.Who). If it refuses the command, it must not change s.
	apply(s *state, who string) Result
}

// Kind identifies a command type. The values are persisted in the Raft log, so new kinds must be added at the end and
// existing values must never change meaning.
type Kind uint8

// commandTypes lists all commands by Kind.
var commandTypes = [...]commandType{
	1:  command[InitCluster]("init-cluster"),
	2:  command[RegisterJobs]("register-jobs"),
	3:  command[StopJob]("stop-job"),
	4:  command[StopAllocation]("stop-allocation"),
	5:  command[RegisterNode]("register-node"),
	6:  command[NodeReady]("node-ready"),
	7:  command[NodesDown]("nodes-down"),
	8:  command[SetEligibility]("set-eligibility"),
	9:  command[CommitPlan]("commit-plan"),
	10: command[UpdateStatuses]("update-statuses"),
	11: command[Reap]("reap"),
	12: command[RaiseFSMVersion]("raise-fsm-version"),
	13: command[RaiseEpoch]("raise-epoch"),
	14: command[TagVersion]("tag-version"),
	15: command[RevertJob]("revert-job"),
	16: command[ScaleJob]("scale-job"),
	17: command[ChangeDeployment]("change-deployment"),
	18: command[AdvanceDeployments]("advance-deployments"),
	19: command[DrainNode]("drain-node"),
	20: command[RestartJob]("restart-job"),
	21: command[LaunchJob]("launch-job"),
	22: command[Rebalance]("rebalance"),
	23: command[MoveVolume]("move-volume"),
	24: command[AdvanceVolumeMove]("advance-volume-move"),
	25: command[ReleaseVolume]("release-volume"),
	26: command[RemoveNode]("remove-node"),
	27: command[SetTrust]("set-trust"),
	28: command[AcceptMember]("accept-member"),
	29: command[RevokeMember]("revoke-member"),
	30: command[InviteMachines]("invite-machines"),
	31: command[RevokeNodeInvitation]("revoke-node-invitation"),
	32: command[GrantRole]("grant-role"),
	33: command[RevokeRoles]("revoke-roles"),
	34: command[RecordAccess]("record-access"),
	35: command[SetQuota]("set-quota"),
	36: command[SetSecret]("set-secret"),
	37: command[RevertSecret]("revert-secret"),
	38: command[DeleteSecret]("delete-secret"),
	39: command[IssueToken]("issue-token"),
	40: command[RevokeTokens]("revoke-tokens"),
	41: command[RenewLogin]("renew-login"),
	42: command[SetCertificate]("set-certificate"),
	43: command[DeleteCertificate]("delete-certificate"),
	44: command[UpdateACME]("update-acme"),
	45: command[RenewCertificate]("renew-certificate"),
	46: command[SetEdgePermission]("set-edge-permission"),
	47: command[SetSettings]("set-settings"),
	48: command[GrantRestartLock]("grant-restart-lock"),
	49: command[PutImage]("put-image"),
	50: command[DeleteImage]("delete-image"),
	51: command[ExpireImages]("expire-images"),
	53: command[AdvanceNotifyCursor]("advance-notify-cursor"),
	54: command[RecordProblems]("record-problems"),
	55: command[RewindClock]("rewind-clock"),
	56: command[EnginesLost]("engines-lost"),
	57: command[RenameNode]("rename-node"),
	59: command[SetEdgeRecords]("set-edge-records"),
	64: command[ScheduleVolumeBackups]("schedule-volume-backups"),
	65: command[RecordVolumeBackup]("record-volume-backup"),
	66: command[RecordSignOfLife]("record-sign-of-life"),
	67: command[RestoreVolume]("restore-volume"),
	68: command[RecordVolumeSizes]("record-volume-sizes"),
	72: command[SetMaintenance]("set-maintenance"),
	73: command[DeleteVolume]("delete-volume"),
	77: command[RecordRehearsal]("record-rehearsal"),
	80: command[SetRouteFailures]("set-route-failures"),
	81: command[RecordRefusedUpload]("record-refused-upload"),
	82: command[RecordVolumeLog]("record-volume-log"),
	85: command[SetSecrets]("set-secrets"),
	90: command[DeletePreview]("delete-preview"),
	91: command[ReleaseWriteLocks]("release-write-locks"),
	92: command[ReleaseHostPath]("release-host-path"),
	95: command[HandOverVolume]("hand-over-volume"),
	99: command[Resume]("resume"),

	110: command[AdvanceRollback]("advance-rollback"),
	111: command[RecordDatabase]("record-database"),
	112: command[ChangeLeases]("change-leases"),
	113: command[SetRecovery]("set-recovery"),
	114: command[ChangeStandby]("change-standby"),
	115: command[PromoteStandby]("promote-standby"),
}

// commandType describes an implementation of Body.
type commandType struct {
	name    string
	newBody func() Body
	matches func(Body) bool
}

// command describes the command whose body is a *T.
func command[T any, P interface {
	*T
	Body
}](name string) commandType {
	return commandType{
		name:    name,
		newBody: func() Body { return P(new(T)) },
		matches: func(b Body) bool { _, ok := b.(P); return ok },
	}
}

// known reports whether this version of Cube has a command of kind k.
func (k Kind) known() bool { return int(k) < len(commandTypes) && commandTypes[k].name != "" }

func (k Kind) String() string {
	if k.known() {
		return commandTypes[k].name
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// kindOf returns the kind of b, or 0 if its type is missing from commandTypes.
func kindOf(b Body) Kind {
	for k := range Kind(len(commandTypes)) {
		if k.known() && commandTypes[k].matches(b) {
			return k
		}
	}
	return 0
}

func (s *state) dispatch(c *Command) Result {
	if c.Body == nil {
		return refused(s.index, api.Errorf(api.CodeInternal, "cannot apply a command with no body"))
	}
	return c.Body.apply(s, c.Who)
}
