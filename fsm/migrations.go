package fsm

import (
	"cube/api"
	"cube/fsm/backupstate"
	"cube/internal/lib/stored"
)

// migrations lists how the JSON in log entries and snapshots has changed with each FSM version. Old data is converted
// when it is read. Until a cluster has switched, its servers also write the old form, and refuse what that can't hold.
//
// A new table or command needs no line here: see layout.
var migrations = stored.Format{
	{ // FSM version 2
		stored.Added[api.Task]("Database"),
		stored.Added[api.Problem]("InFile"),
		stored.AddedOptional[api.VolumeBackupPolicy]("Fixed"),
		stored.Added[backupstate.Results]("Watch"),
		stored.Added[BackedUpVolume]("Rollback"),
		stored.Added[api.Node]("OutdatedVolumes"),
		stored.Added[hold]("Running"),
		stored.Added[api.VolumeRequest]("NoBackup"),
		stored.Added[BackedUpVolume]("Database"),
		stored.AddedOptional[api.Update]("NoRevert"),
		stored.AddedOptional[api.Token]("Unverified"),
		stored.Added[api.Job]("Failover"),
		stored.Added[api.VolumeRestore]("Failover"),
		stored.Added[api.Volume]("Standby"),
		stored.Added[api.VolumeMove]("Promotion"),
		stored.Added[api.OneOff]("Standby"),
		stored.Added[api.Node]("Standbys"),
		stored.AddedOptional[api.Update]("OneAtATime"),
		stored.AddedOptional[api.DeploymentTask]("Early"),
	},
}
