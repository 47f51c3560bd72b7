package rpc

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"

	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/internal/lib/httpio"
)

// During a backup or a restore, the node uses a repository that the leader serves. The call upgrades its stream, and
// the two sides swap roles: the node sends HTTP/2 requests, and the leader answers them. Followers relay the stream
// like any other. The session's window for one stream limits how much data can be queued ahead of a heartbeat.
const (
	pathBackUp  = "/v1/worker/volume-backup"
	pathRestore = "/v1/worker/volume-restore"
	// pathReport takes the node's reports. All other paths belong to the repository.
	pathReport = "/report"

	maxBackupReport = 128 << 10 // bytes, mostly for extended attributes
	maxMoment       = 64        // bytes
	// maxRepositoryRequests is how many requests a node may have in flight. restic makes five, and one for its lock.
	maxRepositoryRequests = 16
)

// backupReport is a node's progress. If Progress is nil, it is the outcome of the call.
type backupReport struct {
	Progress *api.VolumeBackupProgress `json:",omitempty"`
	Result   *BackupResult             `json:",omitempty"`
	Error    *api.Error                `json:",omitempty"`
}

func (w worker) BackUpVolume(ctx context.Context, o BackupOrder, repository http.Handler,
	progress func(api.VolumeBackupProgress)) (*BackupResult, error) {
	r, err := w.lend(ctx, pathBackUp, o, repository, progress)
	if err != nil {
		return nil, err
	}
	if r != nil && min(r.Files, r.Size, int64(r.Paused)) >= 0 && len(r.Moment) <= maxMoment {
		if id, err := hex.DecodeString(r.Snapshot); err == nil && len(id) == 32 {
			return r, nil
		}
	}
	return nil, api.Errorf(api.CodeInternal, "the node's description of the backup is invalid")
}

func (w worker) RestoreVolume(ctx context.Context, o RestoreOrder, repository http.Handler) error {
	_, err := w.lend(ctx, pathRestore, o, repository, nil)
	return err
}

// lend sends an order, and serves the repository until the node reports the outcome.
func (w worker) lend(ctx context.Context, path string, order any, repository http.Handler,
	progress func(api.VolumeBackupProgress)) (*BackupResult, error) {
	req, err := jsonRequest(ctx, path, order)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", httpio.ProtocolRepository)
	resp, err := w.http.Do(req)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "no response from the node: %w", err)
	}
	defer resp.Body.Close()
	stream, ok := resp.Body.(io.ReadWriteCloser)
	if !ok || resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, httpio.ResponseError(resp, "the node")
	}
	call, end := context.WithCancel(ctx)
	defer end()
	l := &lender{repository: repository, progress: progress, end: end}
	near, far := net.Pipe()
	stop := httpio.ServeDuring(call, &http.Server{Handler: l, Protocols: onlyHTTP2(),
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxRepositoryRequests}}, &singleConn{Conn: near})
	httpio.Splice(call, far, stream)
	stop()
	o := l.outcome
	switch {
	case o == nil:
		return nil, cmp.Or[error](context.Cause(ctx),
			api.Errorf(api.CodeUnavailable, "the connection to the node was lost"))
	case o.Error != nil:
		return nil, sanitizeNodeError(o.Error)
	}
	return l.outcome.Result, nil
}

// lender answers a node's requests during a call.
type lender struct {
	repository http.Handler
	end        func()

	mu       sync.Mutex // guards outcome, and calls to progress
	progress func(api.VolumeBackupProgress)
	outcome  *backupReport
}

func (l *lender) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != pathReport {
		l.repository.ServeHTTP(bulkResponse{w}, r)
		return
	}
	var report backupReport
	if err := json.NewDecoder(io.LimitReader(r.Body, maxBackupReport)).Decode(&report); err != nil {
		if r.ContentLength <= maxBackupReport {
			return // the node has given up on this request
		}
		report = backupReport{Error: &api.Error{Code: api.CodeTooLarge, Message: "the node's report is too large"}}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	p := report.Progress
	if p == nil {
		l.outcome = &report
		l.end()
		return
	}
	if l.progress == nil {
		return
	}
	switch p.Stage {
	case api.BackupCopying, api.BackupPaused, api.BackupUploading:
		l.progress(api.VolumeBackupProgress{Stage: p.Stage, Copied: max(0, p.Copied), Total: max(0, p.Total)})
	}
}

// bulkResponse makes io.CopyN send large frames.
type bulkResponse struct{ http.ResponseWriter }

func (w bulkResponse) ReadFrom(r io.Reader) (int64, error) {
	size := int64(httpio.BulkBuffer)
	if limited, ok := r.(*io.LimitedReader); ok {
		size = min(size, limited.N)
	}
	out := bufio.NewWriterSize(struct{ io.Writer }{w}, int(size))
	n, err := out.ReadFrom(r)
	flushErr := out.Flush()
	return n, cmp.Or(err, flushErr)
}

// bulkBuffers is an httputil.BufferPool.
type bulkBuffers struct{ pool sync.Pool }

func (b *bulkBuffers) Put(buffer []byte) { b.pool.Put(&buffer) }

func (b *bulkBuffers) Get() []byte {
	if buffer, ok := b.pool.Get().(*[]byte); ok {
		return *buffer
	}
	return make([]byte, httpio.BulkBuffer)
}

func volumeBackupRoutes(r chi.Router, worker Worker) {
	r.Post(pathBackUp, borrow(func(ctx context.Context, o BackupOrder, repository http.Handler,
		progress func(api.VolumeBackupProgress)) (*BackupResult, error) {
		return worker.BackUpVolume(ctx, o, repository, progress)
	}))
	r.Post(pathRestore, borrow(func(ctx context.Context, o RestoreOrder, repository http.Handler,
		_ func(api.VolumeBackupProgress)) (*BackupResult, error) {
		return nil, worker.RestoreVolume(ctx, o, repository)
	}))
}

// borrow returns the node's side of lend. The operation's context ends with the stream.
func borrow[Order any](operation func(context.Context, Order, http.Handler,
	func(api.VolumeBackupProgress)) (*BackupResult, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var order Order
		if err := readRequest(w, r, maxInternalBody, &order); err != nil {
			httpio.WriteError(w, err)
			return
		}
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		near, far := net.Pipe()
		running.Go(func() {
			defer near.Close()
			transport := &http.Transport{Protocols: onlyHTTP2(), DisableCompression: true,
				HTTP2:       &http.HTTP2Config{MaxReadFrameSize: httpio.BulkBuffer},
				DialContext: func(context.Context, string, string) (net.Conn, error) { return near, nil }}
			leader, err := transport.NewClientConn(ctx, "http", "cube:80")
			if err != nil {
				return // the stream has ended
			}
			defer leader.Close()
			result, err := operation(ctx, order, proxyTo(leader), func(p api.VolumeBackupProgress) {
				sendReport(ctx, leader, backupReport{Progress: &p})
			})
			outcome := backupReport{Result: result}
			if err != nil {
				outcome.Error = &api.Error{Code: api.CodeOf(err), Message: err.Error()}
			}
			sendReport(ctx, leader, outcome)
		})
		httpio.Upgrade(w, r, httpio.ProtocolRepository, far)
	}
}

func proxyTo(leader http.RoundTripper) http.Handler {
	return &httputil.ReverseProxy{Transport: leader, BufferPool: &bulkBuffers{}, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "cube" },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			http.Error(w, "the transfer through the leader was interrupted", http.StatusBadGateway)
		}}
}

// sendReport ignores errors, because the leader fails a call that ends without an outcome.
func sendReport(ctx context.Context, leader http.RoundTripper, report backupReport) {
	req, err := jsonRequest(ctx, pathReport, report)
	if err != nil {
		return
	}
	resp, err := leader.RoundTrip(req)
	if err != nil {
		return
	}
	resp.Body.Close()
}

func onlyHTTP2() *http.Protocols {
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	return &p
}

// singleConn is a listener with one connection. A server keeps serving it after Accept has failed.
type singleConn struct {
	net.Conn
	accepted bool
}

func (l *singleConn) Accept() (net.Conn, error) {
	if l.accepted {
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.Conn, nil
}

func (l *singleConn) Addr() net.Addr { return l.LocalAddr() }
func (l *singleConn) Close() error   { return nil }
