//go:build integration && rclone

package e2e

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/agent/server/storage/backup/s3test"
	"cube/api"
	"cube/internal/test/waittest"
)

// backupFleet is a cluster with a webhook, and with a proxy in front of its S3 server that lets faults strike at an
// exact step of a backup.
type backupFleet struct {
	*fleet
	store       *s3test.Server
	proxy       *httptest.Server
	interceptor atomic.Pointer[interceptor]
	caFile      string
	messages    lockedBuffer // what the webhook has received
}

// interceptor sees a request before the store does.
type interceptor func(http.ResponseWriter, *http.Request) (answered bool)

// newBackupFleet starts the servers and the node n1. They have no store until configureStore is called.
func newBackupFleet(t *testing.T, servers int) *backupFleet {
	f := &backupFleet{fleet: &fleet{t: t}, store: s3test.Start(t)}
	f.startProxy()
	t.Cleanup(f.close)
	for i := range servers {
		var flags []string
		if servers > 1 {
			flags = append(flags, "-bootstrap-expect", fmt.Sprint(servers), "-join", "127.0.0.1", "-join", "127.0.0.2")
		}
		f.servers = append(f.servers, f.startServer(i+1, flags...))
	}
	f.join("n1", "127.0.0.11")
	f.learnID()
	return f
}

func (f *backupFleet) startServer(number int, flags ...string) *process {
	p := &process{name: fmt.Sprint("s", number), bind: fmt.Sprint("127.0.0.", number), log: &lockedBuffer{},
		dir: filepath.Join(f.t.TempDir(), "data"), args: append(flags, "-server")}
	p.start(f.t)
	return p
}

func (f *backupFleet) startProxy() {
	address, err := url.Parse(f.store.Address)
	f.must(err)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: address.Host})
	forward.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	f.proxy = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept := f.interceptor.Load(); intercept == nil || !(*intercept)(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	f.t.Cleanup(f.proxy.Close)
	certificate := &pem.Block{Type: "CERTIFICATE", Bytes: f.proxy.Certificate().Raw}
	f.caFile = write(f.t, "ca.pem", string(pem.EncodeToMemory(certificate)))
}

func (f *backupFleet) configureStore() {
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(&f.messages, r.Body)
	}))
	f.t.Cleanup(webhook.Close)
	f.applySettings(f.storeBlock() + fmt.Sprintf("notify \"ops\" {\nurl = %q\non = [\"problem\"]\n}\n", webhook.URL))
}

func (f *backupFleet) storeAddress() string {
	return fmt.Sprintf("s3://%s/bucket", f.proxy.Listener.Addr())
}

func (f *backupFleet) storeBlock() string {
	return (&s3test.Server{CAFile: f.caFile}).Block(f.storeAddress(), s3test.Secret)
}

func (f *backupFleet) intercept(i interceptor) (stop func()) {
	f.interceptor.Store(&i)
	return func() { f.interceptor.Store(nil) }
}

// refuseUpload answers like a MinIO server with a full disk.
func refuseUpload(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	http.Error(w, "<Error><Code>XMinioStorageFull</Code></Error>", http.StatusInsufficientStorage)
}

func isPackRequest(r *http.Request, method string) bool {
	return r.Method == method && strings.Contains(r.URL.Path, "/data/")
}

// avoidLeader sends further commands to a follower, and returns the leader once the cluster can do without it.
func (f *backupFleet) avoidLeader() *process {
	waittest.Eventually(f.t, "there are three voters", generous, f.voters)
	leader := f.leader()
	f.servers = append(slices.DeleteFunc(f.servers, func(p *process) bool { return p == leader }), leader)
	return leader
}

// killDuring runs a command, and kills an agent at the first request to the store that matches.
func (f *backupFleet) killDuring(victim *process, matches func(*http.Request) bool, args ...string) (exitCode int) {
	f.t.Helper()
	var killed atomic.Bool
	agent, done := victim.cmd.Process, victim.done
	defer f.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if killed.Load() || !matches(r) {
			return false
		}
		killed.Store(true)
		agent.Kill()
		<-done
		w.WriteHeader(http.StatusBadGateway)
		return true
	})()
	code, out := f.cube(args...)
	f.t.Logf("exit code %d:\n%s", code, out)
	if !killed.Load() {
		f.t.Fatalf("the command never reached the step at which to kill %s", victim.name)
	}
	<-done
	return code
}

func (f *backupFleet) backUp(volume string) api.VolumeBackup {
	f.t.Helper()
	_, list, _ := strings.Cut(f.does("volume", "backup", "now", "-json", volume), "\n[") // Progress comes first.
	var made []api.VolumeBackup
	f.must(json.Unmarshal([]byte("["+list), &made))
	f.t.Logf("backed up: %+v", made)
	return made[0]
}

// awaitFirstBackup waits for the backup that the schedule starts.
func (f *backupFleet) awaitFirstBackup(volume string) {
	f.t.Helper()
	waittest.Eventually(f.t, volume+" has a backup", generous, func() error {
		if found, _ := filepath.Glob(f.store.Dir + "/volumes/*/manifests/default/" + volume + "_*/*/*"); found == nil {
			return errors.New("the store has no manifest")
		}
		return nil
	})
}

func (f *backupFleet) backupIDs(volume string) string {
	return strings.TrimSpace(f.does("volume", "backup", "list", "-t", "{{range .Backups}}{{.ID}} {{end}}", volume))
}

// stored returns the matching files of a volume's repositories.
func (f *backupFleet) stored(volume, pattern string) []string {
	files, _ := filepath.Glob(f.store.Dir + "/volumes/*/restic/default/" + volume + "_*/*/" + pattern)
	return files
}

// keepsStore returns a function that checks that a volume still has the same backups, and all of their packs. There may
// be more packs, because the store can complete an upload that the leader has canceled.
func (f *backupFleet) keepsStore(volume string) func() {
	list := func() []string { return append(f.stored(volume, "data/*/*"), f.backupIDs(volume)) }
	before := list()
	return func() {
		f.t.Helper()
		after := list()
		if len(before) < 2 || slices.ContainsFunc(before, func(s string) bool { return !slices.Contains(after, s) }) {
			f.t.Errorf("the store has changed from %q to %q", before, after)
		}
	}
}

// failsWith runs a command, whose last line must give the reason for its failure.
func (f *backupFleet) failsWith(code int, reason string, args ...string) {
	f.t.Helper()
	start := time.Now()
	out := f.says(code, "", args...)
	f.t.Logf("after %s:\n%s", time.Since(start).Round(time.Millisecond), out)
	if line := tail(out, 1); !strings.Contains(line, reason) || len(line) > 400 {
		f.t.Errorf("want a short last line with %q", reason)
	}
}

func (f *backupFleet) showsProblem(want string) {
	f.t.Helper()
	awaitText(f.t, "the status", want, func() string {
		_, out := f.cube("status")
		return strings.Join(strings.Fields(out), " ")
	})
}

// inVolume runs a script in the directory of a volume, and returns its output.
func (f *backupFleet) inVolume(node *process, volume, script string) string {
	f.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = node.volume(volume)
	out, err := cmd.CombinedOutput()
	if err != nil {
		f.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

func (f *backupFleet) must(errs ...error) {
	f.t.Helper()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatal(err)
	}
}

// volume returns the directory of a volume whose job has the same name, or of all volumes if the name is empty.
func (p *process) volume(name string) string {
	if name != "" {
		name += "_" + name
	}
	return filepath.Join(p.dir, "client", "volumes", name)
}
