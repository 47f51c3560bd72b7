// Package storage groups the subsystems that keep users' data: volumes, their backups, and the backups of the cluster's
// own state. Package volumes has the volumes, and package volumebackup their backups and the recovery of a lost node.
// Whether a change would lose data is decided by the guard in package fsm.
//
// It may import the groups from core to security.
package storage
