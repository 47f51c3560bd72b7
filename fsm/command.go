package fsm

import (
	"fmt"

	"cube/api"
)

// Kind identifies a command type. The values are persisted in the Raft log, so new kinds must be added at the end and
// existing values must never change meaning.
type Kind uint8

const (
	kindInitCluster        Kind = 1
	kindRegisterJobs       Kind = 2
	kindStopJob            Kind = 3
	kindStopAllocation     Kind = 4
	kindRegisterNode       Kind = 5
	kindNodeReady          Kind = 6
	kindNodesDown          Kind = 7
	kindSetEligibility     Kind = 8
	kindCommitPlan         Kind = 9
	kindUpdateStatuses     Kind = 10
	kindReap               Kind = 11
	kindRaiseFSMVersion    Kind = 12
	kindRaiseEpoch         Kind = 13
	kindTagVersion         Kind = 14
	kindRevertJob          Kind = 15
	kindScaleJob           Kind = 16
	kindChangeDeployment   Kind = 17
	kindAdvanceDeployments Kind = 18
	kindDrainNode          Kind = 19
	kindRestartJob         Kind = 20
	kindLaunchJob          Kind = 21
	kindRebalance          Kind = 22
	kindMoveVolume         Kind = 23
	kindAdvanceVolumeMove  Kind = 24
	kindReleaseVolume      Kind = 25
	kindRemoveNode         Kind = 26

	kindSetTrust             Kind = 27
	kindAcceptMember         Kind = 28
	kindRevokeMember         Kind = 29
	kindInviteMachines       Kind = 30
	kindRevokeNodeInvitation Kind = 31
	kindGrantRole            Kind = 32
	kindRevokeRoles          Kind = 33
	kindRecordAccess         Kind = 34
	kindSetQuota             Kind = 35
	kindSetSecret            Kind = 36
	kindRevertSecret         Kind = 37
	kindDeleteSecret         Kind = 38
	kindIssueToken           Kind = 39
	kindRevokeTokens         Kind = 40
	kindRenewLogin           Kind = 41
	kindSetCertificate       Kind = 42
	kindDeleteCertificate    Kind = 43
	kindUpdateACME           Kind = 44
	kindRenewCertificate     Kind = 45
	kindSetEdgePermission    Kind = 46
	kindSetUIHost            Kind = 47
	kindGrantRestartLock     Kind = 48
	kindPutImage             Kind = 49
	kindDeleteImage          Kind = 50
	kindExpireImages         Kind = 51
	kindSetNotifyReceivers   Kind = 52
	kindAdvanceNotifyCursor  Kind = 53
	kindRecordBackupFailure  Kind = 54
)

var kindNames = [...]string{"", "init-cluster", "register-jobs", "stop-job", "stop-allocation", "register-node",
	"node-ready",
	"nodes-down", "set-eligibility", "commit-plan", "update-statuses", "reap", "raise-fsm-version", "raise-epoch",
	"tag-version", "revert-job", "scale-job", "change-deployment",
	"advance-deployments", "drain-node", "restart-job", "launch-job", "rebalance",
	"move-volume", "advance-volume-move", "release-volume", "remove-node",
	"set-trust", "accept-member", "revoke-member", "invite-machines", "revoke-node-invitation",
	"grant-role", "revoke-roles", "record-access",
	"set-quota",
	"set-secret", "revert-secret", "delete-secret",
	"issue-token", "revoke-tokens", "renew-login",
	"set-certificate", "delete-certificate", "update-acme", "renew-certificate", "set-edge-permission",
	"set-ui-host", "grant-restart-lock",
	"put-image", "delete-image", "expire-images",
	"set-notify-receivers", "advance-notify-cursor", "record-backup-failure",
}

func (k Kind) String() string {
	if int(k) < len(kindNames) && k > 0 {
		return kindNames[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Command is a Raft log entry: a state change together with its author, time and reason.
type Command struct {
	Kind      Kind   // Kind is derived from Body. It is set by Encode and Decode.
	RequestID string // RequestID is used to deduplicate retried API requests. It is empty for all other commands.
	At        int64  // leader's clock, in Unix nanoseconds
	Who       string // Who identifies the user or leader loop that issued the command.
	Why       string // free-form note for debugging
	Body      Body
	// Audit is added to the audit log together with the result. It is nil unless the command was issued by a user.
	Audit *api.AuditEntry
}

// Body is a command's payload. Each implementation has its own Kind.
type Body interface{ kind() Kind }

// newBody returns an empty body of kind k, or nil if k is unknown to this version of Cube.
func newBody(k Kind) Body {
	bodies := [...]func() Body{
		kindInitCluster:        func() Body { return &InitCluster{} },
		kindRegisterJobs:       func() Body { return &RegisterJobs{} },
		kindGrantRole:          func() Body { return &GrantRole{} },
		kindRevokeRoles:        func() Body { return &RevokeRoles{} },
		kindRecordAccess:       func() Body { return &RecordAccess{} },
		kindIssueToken:         func() Body { return &IssueToken{} },
		kindRevokeTokens:       func() Body { return &RevokeTokens{} },
		kindRenewLogin:         func() Body { return &RenewLogin{} },
		kindStopJob:            func() Body { return &StopJob{} },
		kindStopAllocation:     func() Body { return &StopAllocation{} },
		kindRegisterNode:       func() Body { return &RegisterNode{} },
		kindNodeReady:          func() Body { return &NodeReady{} },
		kindNodesDown:          func() Body { return &NodesDown{} },
		kindSetEligibility:     func() Body { return &SetEligibility{} },
		kindDrainNode:          func() Body { return &DrainNode{} },
		kindCommitPlan:         func() Body { return &CommitPlan{} },
		kindUpdateStatuses:     func() Body { return &UpdateStatuses{} },
		kindReap:               func() Body { return &Reap{} },
		kindRaiseFSMVersion:    func() Body { return &RaiseFSMVersion{} },
		kindRaiseEpoch:         func() Body { return &RaiseEpoch{} },
		kindTagVersion:         func() Body { return &TagVersion{} },
		kindRevertJob:          func() Body { return &RevertJob{} },
		kindScaleJob:           func() Body { return &ScaleJob{} },
		kindChangeDeployment:   func() Body { return &ChangeDeployment{} },
		kindAdvanceDeployments: func() Body { return &AdvanceDeployments{} },
		kindLaunchJob:          func() Body { return &LaunchJob{} },
		kindRestartJob:         func() Body { return &RestartJob{} },
		kindRebalance:          func() Body { return &Rebalance{} },
		kindMoveVolume:         func() Body { return &MoveVolume{} },
		kindAdvanceVolumeMove:  func() Body { return &AdvanceVolumeMove{} },
		kindReleaseVolume:      func() Body { return &ReleaseVolume{} },
		kindRemoveNode:         func() Body { return &RemoveNode{} },

		kindSetTrust:             func() Body { return &SetTrust{} },
		kindAcceptMember:         func() Body { return &AcceptMember{} },
		kindGrantRestartLock:     func() Body { return &GrantRestartLock{} },
		kindRevokeMember:         func() Body { return &RevokeMember{} },
		kindInviteMachines:       func() Body { return &InviteMachines{} },
		kindRevokeNodeInvitation: func() Body { return &RevokeNodeInvitation{} },
		kindSetQuota:             func() Body { return &SetQuota{} },
		kindSetSecret:            func() Body { return &SetSecret{} },
		kindRevertSecret:         func() Body { return &RevertSecret{} },
		kindDeleteSecret:         func() Body { return &DeleteSecret{} },
		kindSetCertificate:       func() Body { return &SetCertificate{} },
		kindDeleteCertificate:    func() Body { return &DeleteCertificate{} },
		kindUpdateACME:           func() Body { return &UpdateACME{} },
		kindRenewCertificate:     func() Body { return &RenewCertificate{} },
		kindSetEdgePermission:    func() Body { return &SetEdgePermission{} },
		kindSetUIHost:            func() Body { return &SetUIHost{} },
		kindPutImage:             func() Body { return &PutImage{} },
		kindDeleteImage:          func() Body { return &DeleteImage{} },
		kindExpireImages:         func() Body { return &ExpireImages{} },
		kindSetNotifyReceivers:   func() Body { return &SetNotifyReceivers{} },
		kindAdvanceNotifyCursor:  func() Body { return &AdvanceNotifyCursor{} },
		kindRecordBackupFailure:  func() Body { return &RecordBackupFailure{} },
	}
	if int(k) >= len(bodies) || bodies[k] == nil {
		return nil
	}
	return bodies[k]()
}

func (s *state) dispatch(c *Command) Result {
	switch b := c.Body.(type) {
	case *InitCluster:
		return s.initCluster(b)
	case *RegisterJobs:
		return s.registerJobs(b, c.Who)
	case *StopJob:
		return s.stopJob(b, c.Who)
	case *StopAllocation:
		return s.stopAllocation(b)
	case *RegisterNode:
		return s.registerNode(b)
	case *NodeReady:
		return s.nodeReady(b)
	case *NodesDown:
		return s.nodesDown(b)
	case *RemoveNode:
		return s.removeNode(b)
	case *SetTrust:
		return s.setTrust(b)
	case *AcceptMember:
		return s.acceptMember(b, c.Who)
	case *RevokeMember:
		return s.revokeMember(b)
	case *GrantRestartLock:
		return s.grantRestartLock(b)
	case *InviteMachines:
		return s.inviteMachines(b)
	case *RevokeNodeInvitation:
		return s.revokeNodeInvitation(b)
	case *SetEligibility:
		return s.setEligibility(b)
	case *DrainNode:
		return s.drainNode(b, c.Who)
	case *Rebalance:
		return s.rebalance(b, c.Who)
	case *MoveVolume:
		return s.moveVolume(b)
	case *AdvanceVolumeMove:
		return s.advanceVolumeMove(b)
	case *ReleaseVolume:
		return s.releaseVolume(b)
	case *GrantRole:
		return s.grantRole(b)
	case *RevokeRoles:
		return s.revokeRoles(b)
	case *IssueToken:
		return s.issueToken(b)
	case *RevokeTokens:
		return s.revokeTokens(b)
	case *RenewLogin:
		return s.renewLogin(b)
	case *RecordAccess:
		return s.done()
	case *SetQuota:
		return s.setQuota(b)
	case *CommitPlan:
		return s.commitPlan(b)
	case *UpdateStatuses:
		return s.updateStatuses(b)
	case *Reap:
		return s.reap(b)
	case *RaiseFSMVersion:
		return s.raiseFSMVersion(b)
	case *RaiseEpoch:
		return s.raiseEpoch(b)
	case *SetSecret:
		return s.setSecret(b.Name, SecretVersion{Sealed: b.Sealed, SetBy: c.Who})
	case *RevertSecret:
		return s.revertSecret(b, c.Who)
	case *DeleteSecret:
		return s.deleteSecret(b)
	case *SetCertificate:
		return s.setCertificate(b, c.Who)
	case *DeleteCertificate:
		return s.deleteCertificate(b)
	case *UpdateACME:
		return s.updateACME(b)
	case *RenewCertificate:
		return s.renewCertificate(b)
	case *SetEdgePermission:
		return s.setEdgePermission(b)
	case *SetUIHost:
		return s.setUIHost(b)
	case *PutImage:
		return s.putImage(b, c.Who)
	case *DeleteImage:
		return s.deleteImage(b)
	case *ExpireImages:
		return s.expireImages()
	case *SetNotifyReceivers:
		return s.setNotifyReceivers(b)
	case *AdvanceNotifyCursor:
		return s.advanceNotifyCursor(b)
	case *RecordBackupFailure:
		return s.recordBackupFailure(b)
	case *TagVersion:
		return s.tagVersion(b)
	case *RevertJob:
		return s.revertJob(b, c.Who)
	case *LaunchJob:
		return s.launchJob(b, c.Who)
	case *ScaleJob:
		return s.scaleJob(b, c.Who)
	case *RestartJob:
		return s.restartJob(b, c.Who)
	case *ChangeDeployment:
		return s.changeDeployment(b, c.Who)
	case *AdvanceDeployments:
		return s.advanceDeployments(b, c.Who)
	}
	return refused(s.index, api.Errorf(api.CodeInternal, "cannot apply a command with no body"))
}
