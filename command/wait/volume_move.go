package wait

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/internal/lib/signal"
)

// cleanupWait is how long to wait for a node to delete leftover data after a move. The wait is bounded because the node
// may be down.
const cleanupWait = 5 * time.Second

// ForVolumeMove displays progress until the outcome of the move is known or ctx is done. It updates move in place.
func ForVolumeMove(ctx context.Context, m *Monitor, cluster api.Cluster, move *api.VolumeMove) error {
	last, offline := "", false
	var index uint64
	for !move.Ended() {
		q := api.Query{Index: index, Wait: cleanupWait}
		// A restored volume is only in place once the restore has ended.
		finishingRestore := move.IsRestore() && move.Stage == api.MoveSwitched
		working := move.Cancelable() || finishingRestore
		if working && index > 0 {
			q.Wait = watchWait
			// Print one line per 5% of progress, regardless of how long the copy takes.
			if step := fmt.Sprint(move.Stage, 20*move.Copied/max(move.Total, 1)); step != last {
				m.Log(false, cli.Printable(move.Volume.Name+": "+show.VolumeMoveText(move)))
				last = step
			}
		}
		all, meta, err := cluster.ListVolumeMoves(ctx, q)
		cleanupTimedOut := !working && meta.Index == index
		switch {
		case ctx.Err() != nil, cleanupTimedOut:
			return nil
		case err != nil && !api.IsTransient(err):
			return err
		}
		index = meta.Index // After an error the index is 0, so the next query returns immediately.
		offline = m.reportConnection(offline, err)
		if err != nil {
			signal.Pause(ctx, RetryPause) // Cancellation is handled by the enclosing loop.
			continue
		}
		i := slices.IndexFunc(all, func(other *api.VolumeMove) bool { return other.ID == move.ID })
		if i < 0 {
			return api.Errorf(api.CodeNotFound, "the move no longer exists. See 'cube volume list'")
		}
		*move = *all[i]
	}
	return nil
}

// ForReplay waits until a restored database accepts connections. It waits without a limit while the database runs,
// and gives up once the database has been down for a minute in total.
func ForReplay(ctx context.Context, s *cli.Session, m *Monitor, c api.Cluster, move *api.VolumeMove) error {
	const interval = 500 * time.Millisecond
	const maxDown = time.Minute
	if !move.IsRestore() || move.Backup.Replay == "" || move.Failure != "" || !move.Ended() {
		return nil
	}
	defer s.ShowWork(ctx, "waiting for PostgreSQL to start and replay its log")()
	var down time.Duration
	for down < maxDown {
		volumes, _, err := c.ListVolumes(ctx, api.Query{Prefix: move.Volume.Name})
		v, log := restoredLog(volumes, move)
		switch {
		case err != nil:
			down += interval
		case log == nil:
			m.Log(true, "PostgreSQL replays the log when it starts")
			return nil
		case !log.Starting:
			m.Log(true, "PostgreSQL has replayed the log, and accepts connections")
			return nil
		case log.Error != "":
			return errors.New("the files are restored, but Cube can't connect to the database: " + log.Error)
		case len(v.Claims) == 0 || v.Claims[0].Phase != api.PhaseRunning:
			down += interval
		}
		if !signal.Pause(ctx, interval) {
			return nil
		}
	}
	m.Log(true, cli.Printable("The database is not running yet. See 'cube task status "+move.Backup.Job+"'"))
	return nil
}

// restoredLog returns the restored volume, and the status of its log backup. log is nil unless a running job asks for
// continuous backups of the volume.
func restoredLog(volumes []*api.VolumeView, move *api.VolumeMove) (_ *api.VolumeView, log *api.LogBackupStatus) {
	for _, v := range volumes {
		if v.Name == move.Volume.Name && v.NodeID == move.To {
			for _, store := range v.Backups {
				if store.Every <= 0 || !store.Stopped.IsZero() {
					continue // No running job asks for backups to this store.
				}
				if log == nil || log.Starting {
					log = store.Log
				}
			}
			return v, log
		}
	}
	return nil, nil
}
