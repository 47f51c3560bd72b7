package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

const (
	// backupKeepAlive is shorter than the idle timeouts of the edge and of common proxies.
	backupKeepAlive = 10 * time.Second
	// downloadStall is how long a caller may stop reading a backup. Loading a dump pauses to build indexes.
	downloadStall = 30 * time.Minute
)

func (h *handler) volumeBackupRoutes(service api.VolumeBackups) []Route {
	updates := func(context.Context, string, api.VolumeBackupSelector) (u rest.BackupUpdate) { return u }
	expiry := func(context.Context, string, api.VolumeBackupExpiry) (u rest.BackupUpdate) { return u }
	rehearsal := func(context.Context, string, api.RehearsalRequest) (u rest.BackupUpdate) { return u }
	download := func(context.Context, string, rest.BackupDownload) (data string) { return data }
	return []Route{{
		Pattern: "GET /v1/volume-backups", summary: "List the backups of volumes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "volume.backup.list",
		signature: returns[*api.VolumeBackupList], query: "volume instance backup",
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			return service.ListVolumeBackups(r.Context(), r.URL.Query().Get("volume"), backupSelector(r))
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/backups", summary: "Back up a volume to every store",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.backup.now",
		signature: updates, body: requiredBody, media: mediaLines,
		handler: backupCall[api.VolumeBackupSelector](func(ctx context.Context, name string,
			of api.VolumeBackupSelector, progress func(api.VolumeBackupProgress),
			m api.WriteMeta) (last rest.BackupUpdate, err error) {
			last.Backups, err = service.BackUpVolume(ctx, name, of, progress, m)
			return last, err
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/backups/verify", summary: "Read back a volume's backups",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.backup.verify",
		signature: updates, body: requiredBody, media: mediaLines,
		handler: backupCall[api.VolumeBackupSelector](func(ctx context.Context, name string,
			of api.VolumeBackupSelector, _ func(api.VolumeBackupProgress),
			m api.WriteMeta) (rest.BackupUpdate, error) {
			return rest.BackupUpdate{}, service.VerifyVolumeBackups(ctx, name, of, m)
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/backups/expire", summary: "Let a volume's backups expire early",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "volume.backup.expire",
		signature: expiry, body: requiredBody, media: mediaLines,
		handler: backupCall[api.VolumeBackupExpiry](func(ctx context.Context, name string, r api.VolumeBackupExpiry,
			_ func(api.VolumeBackupProgress), m api.WriteMeta) (last rest.BackupUpdate, err error) {
			last.Backups, err = service.ExpireVolumeBackups(ctx, name, r, m)
			return last, err
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/backups/rehearse", summary: "Try a task on a copy of its backup",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "volume.backup.rehearse",
		signature: rehearsal, body: requiredBody, media: mediaLines,
		handler: backupCall[api.RehearsalRequest](func(ctx context.Context, name string, r api.RehearsalRequest,
			progress func(api.VolumeBackupProgress), m api.WriteMeta) (last rest.BackupUpdate, err error) {
			last.Rehearsal, err = service.RehearseVolumeBackup(ctx, name, r, progress, m)
			return last, err
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/backups/data", summary: "Download files from a volume's backup",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "volume.backup.get",
		signature: download, body: requiredBody, media: mediaBinary,
		handler: h.readVolumeBackup(service),
	}, {
		Pattern: "GET /v1/volumes/{name}/backups/password", summary: "Get a volume's restic repositories",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "volume.backup.password", sensitive: true,
		signature: returns[[]api.VolumeRepository], query: "instance",
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			h.unindexedRead(func(r *http.Request) (any, error) {
				return service.VolumeRepositories(r.Context(), httpio.Param(r, "name"), backupSelector(r))
			})(w, r)
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/restore", summary: "Restore a volume from a backup",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "volume.restore",
		handler: writeBody("name", service.RestoreVolume),
	}}
}

func backupSelector(r *http.Request) api.VolumeBackupSelector {
	return api.VolumeBackupSelector{Instance: r.URL.Query().Get("instance"), Backup: r.URL.Query().Get("backup")}
}

// backupCall is a call that can take hours. It is served as lines of rest.BackupUpdate. The response only begins with
// the first line, so a request that is refused at once gets an ordinary error, and can be forwarded to a new leader.
type backupCall[In any] func(ctx context.Context, name string, in In,
	progress func(api.VolumeBackupProgress), m api.WriteMeta) (rest.BackupUpdate, error)

func (call backupCall[In]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in In
	m, err := writeMeta(r)
	if err == nil {
		err = httpio.ReadJSON(w, r, &in)
	}
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	out := &backupStream{w: w, progress: make(chan api.VolumeBackupProgress, 16)}
	var last rest.BackupUpdate
	out.reportWhile(func() { last, err = call(r.Context(), httpio.Param(r, "name"), in, out.report, m) })
	last.Done = true
	err = orShutdown(r, err)
	nothingToReport := !out.started && len(last.Backups) == 0
	if err != nil && nothingToReport {
		httpio.WriteError(w, err)
		return
	}
	if err != nil {
		last.Error = &api.Error{Code: api.CodeOf(err), Message: err.Error()}
	}
	out.send(last)
}

// backupStream is the response to a backupCall.
type backupStream struct {
	w        http.ResponseWriter
	progress chan api.VolumeBackupProgress
	started  bool
}

// report never blocks, because a slow caller must not hold up a backup whose writers are paused.
func (s *backupStream) report(p api.VolumeBackupProgress) {
	select {
	case s.progress <- p:
	default:
	}
}

// reportWhile sends progress and keeps the connection alive while f runs.
func (s *backupStream) reportWhile(f func()) {
	var sender sync.WaitGroup
	defer sender.Wait()
	done := make(chan struct{})
	defer close(done)
	sender.Go(func() {
		for {
			select {
			case p := <-s.progress:
				s.send(rest.BackupUpdate{Progress: &p})
			case <-time.After(backupKeepAlive):
				s.send(rest.BackupUpdate{})
			case <-done:
				if len(s.progress) == 0 {
					return
				}
			}
		}
	})
	f()
}

// send ignores errors. They mean that the caller is gone, which also cancels the request.
func (s *backupStream) send(u rest.BackupUpdate) {
	if !s.started {
		s.w.Header().Set("Content-Type", mediaLines)
		s.started = true
	}
	control := http.NewResponseController(s.w)
	_ = control.SetWriteDeadline(time.Now().Add(eventWriteTimeout))
	_ = json.NewEncoder(s.w).Encode(u)
	_ = control.Flush()
}

// readVolumeBackup uses POST so that the endpoint gets an audit entry, to which it adds the backup and the path.
func (h *handler) readVolumeBackup(service api.VolumeBackups) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in rest.BackupDownload
		if err := httpio.ReadJSON(w, r, &in); err != nil {
			httpio.WriteError(w, err)
			return
		}
		body, err := service.ReadVolumeBackup(r.Context(), httpio.Param(r, "name"), in.VolumeBackupSelector, in.Path)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		defer body.Close()
		data := bufio.NewReader(body)
		// Once the response has begun, it can't say what failed.
		if _, err := data.Peek(1); err != nil && err != io.EOF {
			httpio.WriteError(w, err)
			return
		}
		w.Header().Set("Content-Type", mediaBinary)
		w.Header().Set("Cache-Control", "no-store")
		control := http.NewResponseController(w)
		// Send the header now. Otherwise, a server that forwards the request would mistake an abort for a lost leader.
		_ = control.Flush()
		for err == nil {
			_ = control.SetWriteDeadline(time.Now().Add(downloadStall))
			_, err = io.CopyN(w, data, 1<<20)
		}
		if err != io.EOF {
			h.logger.Warn("download of a volume backup was cut off", "volume", httpio.Param(r, "name"), "error", err)
			panic(http.ErrAbortHandler) // Abort the response so that the client knows that the data is incomplete.
		}
	}
}
