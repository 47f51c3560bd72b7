package server

import (
	"context"
	"fmt"
	"time"

	"cube/api"
	"cube/api/wording"
)

// BackupStatus returns the status of each backup block. Followers return only the configured values.
// Addresses and errors describe the operator's infrastructure, so they are hidden unless the caller in ctx can read all
// namespaces.
func (s *Server) BackupStatus(ctx context.Context) (targets []api.BackupTarget) {
	set := &backupSet{targets: s.backupTargets()}
	if l := s.leadership.Load(); l != nil {
		set = l.backups.Load()
	}
	for i, t := range set.targets {
		status := api.BackupTarget{To: t.To, Every: t.Every, Unknown: true}
		if set.loops != nil {
			status = set.loops[i].Status()
		}
		if !api.PermissionsFrom(ctx).SeesAll() {
			status.To = fmt.Sprint("store ", i+1)
			if status.Error != "" {
				status.Error = "ask an operator for details"
			}
		}
		targets = append(targets, status)
	}
	return targets
}

// addBackups adds the backup blocks and their problems to a status.
func (s *Server) addBackups(ctx context.Context, out *api.ClusterStatus) {
	out.Backups = s.BackupStatus(ctx)
	l := s.leadership.Load()
	if l == nil {
		return
	}
	for _, t := range out.Backups {
		if p, ok := wording.BackupProblem(s.cfg.Name, t, l.backups.Load().since, time.Now()); ok {
			out.Problems = append(out.Problems, p)
		}
	}
}
