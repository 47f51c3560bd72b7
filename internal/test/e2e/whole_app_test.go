//go:build integration && long

package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"
	"golang.org/x/crypto/bcrypt"

	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

// TestWholeApp takes the app in testdata/whole_app.txtar from Compose on one machine to a task file on three. Visitors
// keep coming, and their requests may only fail during a run that has said so.
func TestWholeApp(t *testing.T) {
	t.Parallel()
	a := newWholeApp(t)
	a.shell("cube run")
	a.upload()
	a.runNightly()

	t.Log("Let the project spread.")
	a.addMachine()
	a.addMachine()
	a.announcesDowntime("sed -i '1i x-cube: {spread: true}' compose.yaml; cube run")
	a.upload()
	a.runNightly()
	if workers := a.machinesOf("worker"); len(workers) != 2 || workers[0] == workers[1] {
		t.Errorf("the workers run on %v, want two machines", workers)
	}
	a.shell("cube run stranger")
	for caller, want := range map[string]string{"notes/worker": "open", "stranger/app": "closed"} {
		got := a.shell("cube exec " + caller + ` -- python -c 'import psycopg2; psycopg2.connect(
			host="db.notes.cube.internal", user="postgres", password="sesame")' </dev/null && echo open || echo closed`)
		if !strings.HasSuffix(got, want) {
			t.Errorf("want the database to be %s to %s, got:\n%s", want, caller, got)
		}
	}
	a.losesNoRequest("echo '# edited' >>app.py; cube run")

	t.Log("Move to a task file.")
	out := a.shell("cube task convert -o cube.hcl; cube task plan || [ $? = 1 ]")
	if strings.Contains(out, "~ task") {
		t.Errorf("the converted file has changed the job:\n%s", out)
	}
	a.shell("cube stop notes-nightly")
	a.announcesDowntime("mv later/cube.hcl .; cube run")
	a.upload()
	if out := a.shell("cube task dispatch nightly; cube logs nightly"); !strings.Contains(out, "notes: 3") {
		t.Errorf("the nightly job says:\n%s", out)
	}

	t.Log("Raise the counts along with a migration that fails.")
	a.losesNoRequest("sed -i 's/count    = 2/count = 3/' cube.hcl; echo nonsense >schema.sql; cube run || [ $? = 2 ]")
	if web, workers := a.machinesOf("web"), a.machinesOf("worker"); len(web) != 2 || len(workers) != 2 {
		t.Errorf("web runs on %v and the workers on %v, want two of each", web, workers)
	}
	a.upload()
}

// wholeApp is a project, the machines that run it, and the registry that has its base images.
type wholeApp struct {
	*site
	dir     string
	cube    string // runs the binary with the machine's own Docker logins
	visitor *http.Client
	uploads int
	started int // machines, including those that have died
	// onlyServers makes each new machine a server and an edge too.
	onlyServers bool
}

const privateRegistry = routerIP + ":5000"

func newWholeApp(t *testing.T) *wholeApp {
	a := &wholeApp{site: &site{fleet: &fleet{t: t}, router: newRouter(t)}, dir: t.TempDir()}
	project, err := txtar.ParseFile("testdata/whole_app.txtar")
	a.must(err)
	a.must(txtar.Write(project, a.dir))
	a.cube = write(t, "cube", fmt.Sprintf("#!/bin/sh\nDOCKER_CONFIG=/run/logins exec %s \"$@\"\n", binary))
	a.must(os.Chmod(a.cube, 0o755))
	a.visitor = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
			return a.router.dial(ctx, protocol, a.servers[0].host.ip+":80")
		}}}
	t.Cleanup(a.logFailure)
	a.startRegistry()
	a.addMachine()
	a.publishImages()
	return a
}

func (a *wholeApp) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *wholeApp) startRegistry() {
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	a.must(err)
	config := fmt.Sprintf(`{version: 0.1, storage: {filesystem: {rootdirectory: /run/registry}}, http: {addr: %q},
  auth: {htpasswd: {realm: team, path: %q}}}`, privateRegistry, write(a.t, "htpasswd", "team:"+string(hash)))
	unpacked, err := filepath.Abs("../../../bin/registry/usr/bin")
	a.must(err)
	log := a.router.daemon(a.t, "env", "PATH="+os.Getenv("PATH")+":"+unpacked,
		"docker-registry", "serve", write(a.t, "registry.yml", config))
	awaitText(a.t, "the registry's log", "listening on", log.String)
}

// addMachine starts a machine that is logged in to the registry. The first one is also the server and the edge.
func (a *wholeApp) addMachine() {
	a.started++
	number := a.started
	p := &process{name: fmt.Sprint("m", number), exe: a.cube, dir: a.t.TempDir(), log: &lockedBuffer{}}
	a.powerOn(p, number, a.t.TempDir())
	switch {
	case number == 1:
		p.args = []string{"-server", "-client", "-edge"}
		a.servers = append(a.servers, p)
	case a.onlyServers:
		p.args = []string{"-server", "-client", "-join", a.servers[0].host.ip,
			"-invite", a.shell("cube server invite -t '{{.Invitation}}'")}
		a.servers = append(a.servers, p)
	default:
		p.args = []string{"-client", "-join", "10.77.0.1", "-invite", a.shell("cube node invite -t '{{.Invitation}}'")}
		a.clients = append(a.clients, p)
	}
	p.start(a.t)
	waittest.Eventually(a.t, p.name+" is ready", generous,
		func() error { return a.nodesReady(len(a.servers) + len(a.clients)) })
	if a.onlyServers {
		a.shell(fmt.Sprintf(`cube node edge %s
			timeout 120 sh -c 'until [ $(cube cluster status -t {{.Healthy}}) = %d ]; do sleep 1; done'`,
			p.name, len(a.servers)))
	}
}

// powerOn boots a machine without its agent.
func (a *wholeApp) powerOn(p *process, number int, disk string) {
	p.host = a.router.attach(a.t, p.name, number)
	p.host.disk, p.bind = disk, p.host.ip
	engine := p.host.startDocker(a.t, "--insecure-registry", privateRegistry)
	awaitText(a.t, "Docker's log", "API listen on", engine.String)
	p.host.sh(a.t, "echo secret | docker --config /run/logins login -u team --password-stdin %s", privateRegistry)
}

// publishImages pushes small copies of our stand-ins for the official images, and leaves none on the machine.
func (a *wholeApp) publishImages() {
	images, err := filepath.Abs("testdata/images")
	a.must(err)
	first := a.servers[0].host
	const extract = `docker run --rm --network none -v "$1/python/extract:/extract:ro" --entrypoint sh cube/postgres:1 -ec '
		/extract /small /usr/lib/postgresql /usr/share/postgresql /usr/share/zoneinfo /usr/bin/redis-*; tar -cC /small .' |
		docker -H "$0" import - programs`
	if out, err := exec.Command("sh", "-c", extract, "unix://"+first.path("/run/docker.sock"), images).
		CombinedOutput(); err != nil {
		a.t.Fatalf("%v: %s\nTo build the images, run: make tools", err, out)
	}
	first.loadImage(a.t, "cube/python:1", privateRegistry+"/python:1")
	first.sh(a.t, `for name in postgres redis; do docker build -q --build-arg BASE=programs -t %[1]s/$name:1 %[2]s/$name; done
		for name in postgres redis python; do docker --config /run/logins push -q %[1]s/$name:1; done
		docker image prune -af`, privateRegistry, images)
}

// shell runs a script in the project's directory, on the first machine. It returns all of the output.
func (a *wholeApp) shell(script string) string {
	a.t.Helper()
	out, err := a.servers[0].host.try("cd %s; PATH=%s:$PATH; exec 2>&1\n%s", a.dir, filepath.Dir(a.cube), script)
	if err != nil {
		a.t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// machinesOf returns the machine of each running instance of a task.
func (a *wholeApp) machinesOf(task string) (names []string) {
	for _, p := range append(a.clients, a.servers...) {
		for range strings.FieldsSeq(p.host.sh(a.t, "docker ps -qf label=cube.job=notes -f label=cube.task=%s", task)) {
			names = append(names, p.name)
		}
	}
	return names
}

func (a *wholeApp) request(method, path string) (string, error) {
	r, err := http.NewRequest(method, "http://notes.test"+path, nil)
	if err != nil {
		return "", err
	}
	response, err := a.visitor.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", response.Status, body)
	}
	return string(body), err
}

// upload adds a file. It waits until a worker has noted it, and checks that both web instances have all files so far.
func (a *wholeApp) upload() {
	a.t.Helper()
	a.uploads++
	_, err := a.request(http.MethodPost, fmt.Sprint("/", a.uploads))
	a.must(err)
	want := fmt.Sprintf("%d uploads, %[1]d noted, +PONG", a.uploads)
	waittest.Eventually(a.t, want, generous, func() error {
		for range 10 {
			if got, err := a.request(http.MethodGet, "/"); got != want {
				return fmt.Errorf("got %q, %v", got, err)
			}
		}
		return nil
	})
}

// runNightly checks that the scheduled service has the project's database, queue and uploads.
func (a *wholeApp) runNightly() {
	a.t.Helper()
	out := a.shell("cube task dispatch nightly; cube logs nightly")
	for _, want := range []string{"notes: %d", "uploads: %d writable: True +PONG"} {
		if want := fmt.Sprintf(want, a.uploads); !strings.Contains(out, want) {
			a.t.Errorf("want %q from the nightly job, got:\n%s", want, out)
		}
	}
}

// withVisitors runs a script, and returns its output and the errors of the requests that failed meanwhile.
func (a *wholeApp) withVisitors(script string) (out string, failures []error) {
	a.t.Helper()
	ctx, stop := context.WithCancel(a.t.Context())
	var visitor sync.WaitGroup
	defer visitor.Wait()
	defer stop()
	visitor.Go(func() {
		for signal.Pause(ctx, 200*time.Millisecond) {
			if _, err := a.request(http.MethodGet, "/"); err != nil {
				failures = append(failures, err)
			}
		}
	})
	out = a.shell(script)
	stop()
	visitor.Wait()
	return out, failures
}

const downtimeNotice = "Expect downtime: "

func (a *wholeApp) losesNoRequest(script string) string {
	a.t.Helper()
	out, failures := a.withVisitors(script)
	if len(failures) > 0 || strings.Contains(out, downtimeNotice) {
		a.t.Errorf("want no failed request and no notice, got %v:\n%s", failures, out)
	}
	return out
}

func (a *wholeApp) announcesDowntime(script string) {
	a.t.Helper()
	out, failures := a.withVisitors(script)
	a.t.Logf("%d requests have failed: %v", len(failures), failures)
	if !strings.Contains(out, downtimeNotice) {
		a.t.Errorf("want a notice in:\n%s", out)
	}
}
