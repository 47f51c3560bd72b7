//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
)

// dailyUser types commands on a machine whose agent was started without -edge.
type dailyUser struct {
	*soloAgent
	home string
}

const dailyTask = `task "web" {
  image = "cube/hello:1"
  user  = "1234"
  args  = ["-listen", ":8080"]
  port "http" { to = 8080 }
  route "web.localhost" {}
  update { min_healthy_time = "1s" }
  volume "data" {
    source      = "files"
    destination = "/data"
  }
}`

// TestDailyTasks follows one machine from its first URL until Cube is removed. The image has no shell and no tar.
func TestDailyTasks(t *testing.T) {
	t.Parallel()
	m := newRouter(t).attach(t, "n1", 1).withDocker(t)
	const footprint = `docker ps -aq; docker network ls -q; docker images -q | uniq; ip -4 rule
		ip -4 route show table all
		ip -o link | cut -d: -f2; iptables -S INPUT`
	m.sh(t, "docker create cube/hello:1; iptables -A INPUT -p tcp --dport 9 -j DROP")
	before := m.sh(t, footprint)
	u := dailyUser{newSoloAgent(t, m, m.ip).boot(), t.TempDir()}
	u.bind = "127.0.0.1" // where the API listens
	u.types("ln -s "+binary+" cube", "")

	u.getsAnEdge()
	u.copiesFiles()
	u.forwardsAPort()
	u.runsThePipeline()
	u.uninstallsACopy()

	uninstall := "cube uninstall -data-dir " + u.dir
	u.types("! "+uninstall, "THE WHOLE CLUSTER")
	u.types("cube status web", "running")
	u.types(uninstall+" -yes", "Removed Cube")
	m.awaitEdges(t, 0, 0)
	if after := m.sh(t, footprint); after != before {
		t.Errorf("the machine had:\n%s\nbut now has:\n%s", before, after)
	}
	u.types(fmt.Sprintf("cd %s; test ! -e server; cat client/volumes/*/in/sub/file", u.dir), "content")
	u.types(uninstall+" -yes -accept-loss files_web; test ! -e "+u.dir, "Removed Cube")
}

// TestUninstallProtectsQuorum removes the second of two servers, which only works while both are running.
func TestUninstallProtectsQuorum(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "vm")
	first := newSoloAgent(t, m, "127.0.0.1").boot()
	second := newSoloAgent(t, m, "127.0.0.2")
	second.name = "s2"
	second.args = []string{"-server", "-bind", second.bind, "-join", first.bind}
	second.start(t)
	says := func(args, want string) { // Elections can take long on a busy machine.
		t.Helper()
		waittest.Eventually(t, "cube "+args, generous, func() error {
			if got := first.cube(args); !strings.Contains(got, want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	const voters = `operator raft list-peers -t '<{{range .}}{{.Voter}} {{end}}>'`
	says(voters, "<true true >")
	says("namespace set shop -cpu 1 && echo replicated", "replicated")

	uninstall := "uninstall -yes -data-dir " + second.dir
	second.end(t, syscall.SIGTERM)
	says(uninstall, "this server is one of 2")
	second.log = &lockedBuffer{}
	second.start(t)
	second.logs("Cube agent")
	says("namespace set shop -cpu 2 && echo replicated", "replicated")
	says(uninstall, "Removed Cube")
	says(voters, "<true >")
}

// types runs a script, which must succeed and print want.
func (u dailyUser) types(script, want string) {
	u.t.Helper()
	got, err := u.host.try("set -e; exec 2>&1; cd %[1]s; export PATH=%[1]s:$PATH CUBE_ADDR=\n%[2]s", u.home, script)
	if err != nil || !strings.Contains(got, want) {
		u.t.Fatalf("$ %s\n%s\nwant %q; error: %v", script, got, want, err)
	}
}

func (u dailyUser) getsAnEdge() {
	outside := u.host.ip + ":80"
	u.types("cube run "+write(u.t, "web.hcl", dailyTask), "cube node edge n1")
	u.serves("127.0.0.1:80", "/", "200")
	u.serves(outside, "/", "refused")

	u.types("cube node edge n1", "on ports 80 ")
	u.serves(outside, "/", "200")
	u.end(u.t, syscall.SIGTERM)
	u.boot().logs(outside + " (HTTP)")
	u.says("route web.localhost", " ready")

	u.types("cube node edge -off n1", "no longer an edge")
	u.serves(outside, "/", "refused")
	u.types("cube status web", "no edge node")
	u.types("cube node edge n1", "on ports 80 ")
	u.serves(outside, "/", "200")
}

func (u dailyUser) copiesFiles() {
	u.types(`mkdir -p in/sub host; echo content >in/sub/file; echo secret >host/file; ln -s $PWD/host in/link
		cube cp in web:/data; cube cp web:/data/in out; diff -r --no-dereference in out`, "Copied")
	volume := u.dir + "/client/volumes/*/in"
	u.types("stat -c %u "+volume+"/sub/file", "1234")
	u.types("! cube cp web:/data/in/link/file stolen", "no such file")
	u.types("! cube cp in web:/data/in/link/new", "no such file")
	u.types("! cube cp web:/dev/zero stolen", "special file")
	u.types("! cube cp web:/proc/kallsyms stolen", "special file")
	u.types("! cube cp in web:/dev/shm", "in memory")
	u.types("! cube cp in/sub/file web:/etc/hosts", "is mounted")
	u.types("chown 77:78 "+volume+"/sub/file; cube cp in web:/data", "Copied") // replaces a file and a link
	u.types("stat -c %u:%g "+volume+"/sub/file", "77:78")
	u.types("! cube exec -user stranger web -- /hello", "stranger")
	u.says("audit", "copy-from")
}

func (u dailyUser) forwardsAPort() {
	u.types("cube token create laptop -role developer >token", "")
	log := u.host.daemon(u.t, "env", "CUBE_ADDR="+u.host.ip+":5556", "CUBE_TOKEN_FILE="+filepath.Join(u.home, "token"),
		binary, "port-forward", "web")
	awaitText(u.t, "cube port-forward", "127.0.0.1:8080", log.String)
	u.serves("127.0.0.1:8080", "/", "200")
	u.serves(u.host.ip+":8080", "/", "refused")
	u.types("cube task restart web", "")
	u.serves("127.0.0.1:8080", "/", "200")
	u.says("audit", "port-forward")
}

// runsThePipeline runs the steps in ci.md, with a working task and with one that crashes.
func (u dailyUser) runsThePipeline() {
	page, err := os.ReadFile("../../../website/docs/guides/ci.md")
	if err != nil {
		u.t.Fatal(err)
	}
	u.types(strings.TrimSpace(blocks(string(page))[0].text)+" >ci-token", "Created token")
	u.types("mkdir runner; tar -czf cube.tar.gz cube", "")
	asCI := "export CUBE_ADDR=" + u.host.ip + ":5556 CUBE_TOKEN=$(cat ci-token)\n"
	pipeline := asCI + "RUNNER_TEMP=$PWD/runner CUBE_DOWNLOAD=file://$PWD/cube.tar.gz"
	workflow := blocks(string(page))[1].text
	for _, step := range regexp.MustCompile(`- run: (.*)`).FindAllStringSubmatch(workflow, -1) {
		pipeline += "\n" + step[1]
	}
	u.types(asCI+"cube image push -name app:1 cube/hello:1", "Pushed")
	const task = `printf 'task "app" {\n image = "cube.internal/app:1"\n %s\n}\n' >web.hcl; `
	u.types(fmt.Sprintf(task, `update { min_healthy_time = "1s" }`)+pipeline, "1 of 1 instances running")
	u.types(asCI+"! cube logs app", `"logs" capability`)
	u.types(asCI+"! cube port-forward web", `"exec" capability`)
	u.types(asCI+"! cube cp web:/data .", `"exec" capability`)
	const crash = `args = ["-print", "/missing"]\n restart {\n attempts = 0\n mode = "fail"\n }`
	u.types(fmt.Sprintf(task, crash)+pipeline+" && exit 1 || true", "open /missing")
}

// uninstallsACopy removes a copy of the data directory, which must not affect the original's containers.
func (u dailyUser) uninstallsACopy() {
	u.end(u.t, syscall.SIGTERM) // so that the copy is consistent
	u.types(fmt.Sprintf(`mkdir -p copy/client
		for f in node-id state.db volumes; do cp -a %s/client/$f copy/client; done
		cube uninstall -data-dir copy -yes -force; cube uninstall -data-dir copy -yes -accept-loss files_web
		test ! -e copy; test -n "$(docker ps -q)"`, u.dir), "Removed Cube")
	u.boot()
	u.says("route web.localhost", " ready")
}
