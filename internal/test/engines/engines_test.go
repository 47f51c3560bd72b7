//go:build long

package engines

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
)

// cubeBinary returns the absolute path of the binary to test.
func cubeBinary(t *testing.T) string {
	path, err := filepath.Abs("../../../bin/cube")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v: run 'make build'", err)
	}
	return path
}

const (
	defaultStore    = `exec dockerd --host=$DOCKER_HOST`
	containerdStore = `echo '{"features": {"containerd-snapshotter": true}}' >/etc/containerd.json
		exec dockerd --host=$DOCKER_HOST --config-file=/etc/containerd.json`
	// As with the package podman-docker, the docker command runs Podman.
	podman = `ln -s /usr/bin/podman /usr/local/bin/docker
		exec podman system service --time=0 $DOCKER_HOST`
)

// engines is ordered so that archives cross from one kind of store to another: each engine runs the images that the
// previous engine has saved.
var engines = []engine{
	{name: "docker-20.10", release: "bookworm", start: defaultStore, reports: `^20\.10\..* overlay2$`},
	{name: "docker-26-containerd", release: "trixie", start: containerdStore, reports: `^26\..* overlayfs$`},
	{name: "docker-26", release: "trixie", start: defaultStore, reports: `^26\..* overlay2$`},
	{name: "podman-5.4", release: "trixie", start: podman, reports: `^5\.4\..* overlay$`},
	{name: "docker-28", release: "forky", start: defaultStore, reports: `^28\..* overlay2$`},
	{name: "docker-28-containerd", release: "forky", start: containerdStore, reports: `^28\..* overlayfs$`},
	{name: "docker-29", release: "forky", start: "PATH=/built/docker-29:$PATH\n" + defaultStore,
		reports: `^29\..* overlayfs$`},
	{name: "podman-5.8", release: "forky", start: podman, reports: `^5\.8\..* overlay$`},
}

// suite is what the engines share.
type suite struct {
	shared string // has the test programs, the engines' sockets, and a directory of archives for each engine
	// first and previous name the first and the latest engine that have saved their archives.
	first, previous string
	digest          string // the digest of the first engine's first archive
}

func TestEngines(t *testing.T) {
	s := &suite{shared: t.TempDir()}
	if _, err := helloimage.Binary(t.Context(), s.shared); err != nil {
		t.Fatal(err)
	}
	_, err := execute(t.Context(), "go", "test", "-c", "-vet=off", "-tags=integration", "-o",
		s.shared+"/driver.test", "cube/client/driver/docker")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range engines {
		t.Run(e.name, func(t *testing.T) {
			m := boot(t, e, s.shared)
			m.startAgent(e)
			s.build(m, e)
			m.operate()
			m.cleanUp()
			s.runForeignImages(m, e)
			m.cleanUp()
			s.compareDigests(m)
			s.testDriver(m)
			m.timeChangedLine(e)
		})
	}
}

func (m *machine) startAgent(e engine) {
	m.run(`printf 'client {\nimage_gc { interval = "2s" }\n}' >/agent.hcl
		cube agent -dev -config /agent.hcl >/agent.log 2>&1 &`)
	found := m.await(`cube node status -t '{{range .}}{{index .Attributes "driver.docker.version"}} '`+
		`'{{index .Attributes "driver.docker.storage"}}{{end}}'`, `^\d.*`)
	m.Log("The agent has found", m.expect("echo "+found, e.reports))
}

// allImages defines a shell function that prints the IDs of all images. It includes those that instances have used,
// because some engines don't list every image.
const allImages = `images() {
	docker images -q
	docker image inspect -f '{{.Id}}' $(sort -u /used-images) 2>/dev/null | grep . || true
}
`

// taskFile writes web.hcl. The program prints its version, so that the logs show which code is running.
func (m *machine) taskFile(image string) {
	m.run(`cat >web.hcl <<-EOF
		task "web" {
		  ` + image + `
		  args = ["-print", "/version.txt", "-listen", ":8080"]
		  port "http" {
		    static = 8000
		    to     = 8080
		  }
		  check "ready" {
		    type     = "http"
		    path     = "/healthz"
		    interval = "1s"
		  }
		  update { min_healthy_time = "0s" }
		}
		EOF`)
}

// expectVersion checks that the given version of the code is running and answers on the task's port.
func (m *machine) expectVersion(version int) {
	m.Helper()
	m.expect(`cube task exec web -- /hello -print /version.txt -listen none -exit-after 0s`,
		fmt.Sprintf("^version %d$", version))
	id := m.expect(`docker ps -q --filter label=cube.task=web`, `(?m)^[0-9a-f]{12}$`)
	m.expect(`/shared/hello -get http://127.0.0.1:8000 -listen none -exit-after 0s`, "hello from .* on "+id)
	m.run(`docker inspect -f '{{.Image}}' ` + id + ` >>/used-images`)
}

// build builds and runs two versions, saves both as archives, and reverts to the first after the engine has lost it.
func (s *suite) build(m *machine, e engine) {
	m.taskFile("build {}")
	m.run(`mkdir /shared/` + e.name + `; cp /shared/hello .
		printf 'FROM scratch\nCOPY hello /\nENTRYPOINT ["/hello"]\nCOPY version.txt /\n' >Dockerfile`)
	for version := 1; version <= 2; version++ {
		before := m.storeSize()
		m.run(fmt.Sprintf(`echo version %d >version.txt; cube run web.hcl`, version))
		m.expectVersion(version)
		if version == 2 {
			m.expectSmall("The servers", m.storeSize()-before, before)
		}
		m.run(fmt.Sprintf(`built=$(docker images --format '{{.Repository}}:{{.Tag}}' | grep cube-build/)
			docker save $built >/shared/%s/%d.tar`, e.name, version))
	}
	m.run(`cube task stop web`)
	m.await(allImages+`docker ps -aq | xargs -r docker rm; images | xargs -r docker rmi -f || true
		echo "left: [$(images)]"`, `left: \[\]`)
	m.run(`cube task revert web 1`)
	m.expectVersion(1)
	s.first = cmp.Or(s.first, e.name)
	s.previous = cmp.Or(s.previous, e.name)
}

// timeChangedLine logs how long it takes to build and deploy a small change on top of a 200 MiB base image.
func (m *machine) timeChangedLine(e engine) {
	m.run(`mkdir /base; cp /shared/hello /base; head -c 200M /dev/urandom >/base/assets
		printf 'FROM scratch\nCOPY hello assets /\nENTRYPOINT ["/hello"]\n' >/base/Dockerfile
		docker build -t base /base
		printf 'FROM base\nCOPY version.txt /\n' >Dockerfile
		cat >web.hcl <<-EOF
			task "web" {
			  build {}
			  port "http" { to = 8080 }
			  update { min_healthy_time = "0s" }
			}
		EOF`)
	var running, ended []time.Duration
	for version := range 6 {
		out := m.run(fmt.Sprintf(`echo version %d >version.txt; began=$(date +%%s%%3N)
			cube run -verbose web.hcl 2>&1 |
				while read -r line; do echo "$(($(date +%%s%%3N) - began))ms $line"; done`, version))
		if strings.Contains(out, "exporting the whole image") != (e.start == podman) {
			m.Errorf("only Podman should have to export the whole image:\n%s", out)
		}
		running = append(running, m.timeOfLine(out, `: running$`))
		ended = append(ended, m.timeOfLine(out, `1 of 1 instances running`))
	}
	m.expect(`cube task exec web -- /hello -print /version.txt -listen none -exit-after 0s`, "^version 5$")
	m.expect(`echo "left: [$(docker images --digests | grep cube-export)]"`, `left: \[\]`)
	m.Logf("The first version was running after %s. A changed line was running after %v (the goal is 5s), and the "+
		"command ended after %v", running[0], running[1:], ended[1:])
}

// timeOfLine returns the duration at the start of the first line that matches pattern.
func (m *machine) timeOfLine(out, pattern string) time.Duration {
	m.Helper()
	found := regexp.MustCompile(`(?m)^(\d+)ms .*` + pattern).FindStringSubmatch(out)
	if found == nil {
		m.Fatalf("no line matches %q:\n%s", pattern, out)
	}
	ms, _ := strconv.Atoi(found[1]) // The pattern only matches digits.
	return (time.Duration(ms) * time.Millisecond).Round(100 * time.Millisecond)
}

// storeSize returns the number of bytes that have been uploaded to the agent's image store.
func (m *machine) storeSize() int {
	m.Helper()
	return m.number(`find /tmp -path '*/server/images/*' -type f -print0 | xargs -0r cat | wc -c`, `^\d+$`)
}

func (m *machine) number(script, pattern string) int {
	m.Helper()
	n, err := strconv.Atoi(m.expect(script, pattern))
	if err != nil {
		m.Fatal(err)
	}
	return n
}

func (m *machine) expectSmall(receiver string, bytes, total int) {
	m.Helper()
	m.Logf("%s received %d of %d bytes for a changed line", receiver, bytes, total)
	if bytes == 0 || bytes >= total/100 {
		m.Error("a changed line must send less than 1% of the image")
	}
}

// operate uses the everyday commands on a running instance of version 1.
func (m *machine) operate() {
	m.expect(`cube task logs web`, `version 1\n.*listening on`)
	m.expect(`echo ping | cube task exec -i web -- /hello -echo -exit-code 7 || echo "code $?"`, "^ping\ncode 7$")
	m.expect(`cube task exec web -- /missing || echo "code $?"`, "code 127$")

	const get = `cube task exec web -- /hello -listen none -exit-after 0s -get `
	m.expect(get+`http://web:8080`, "hello from")
	m.run(`nft delete table inet cube-10.82.0.0`)
	m.await(`nft list table inet cube-10.82.0.0`, "chain")
	m.expect(get+`http://web:8080`, "hello from")
	m.expect(get+`http://10.82.128.9 2>&1 || true`, "connection refused")

	m.run(`/shared/hello -get 'http://127.0.0.1:8000/exit?code=3' -listen none -exit-after 0s`)
	m.await(`cube task status web`, `exit code 3`)
	m.await(`cube task logs web | grep -c 'listening on'`, `^2$`)

	m.run(`cube task stop web`)
	m.await(`echo "left: [$(docker ps -q)]"`, `left: \[\]`)
	m.expect(`cube task logs web`, `exiting: terminated`)
}

// cleanUp purges the job and waits for the agent to remove its containers and images.
func (m *machine) cleanUp() {
	m.Helper()
	m.expect(allImages+`images`, `[0-9a-f]{64}`)
	m.run(`cube task stop -purge web`)
	m.await(allImages+`echo "left: [$(docker ps -aq)$(images)]"`, `left: \[\]`)
}

// runForeignImages runs the previous engine's images. This engine hasn't built them, so it has to load their layers.
func (s *suite) runForeignImages(m *machine, e engine) {
	m.Log("Running the images of", s.previous)
	m.taskFile(`image = "cube.internal/web:new"`)
	var loaded [3]int
	for version := 1; version <= 2; version++ {
		m.run(fmt.Sprintf(`cube image push -name web:new - </shared/%s/%d.tar; cube run web.hcl`, s.previous, version))
		m.expectVersion(version)
		loaded[version] = m.number(`grep 'loaded image' /agent.log | tail -n1`, `bytes=(\d+)`)
	}
	m.expectSmall("The node", loaded[2], loaded[1])
	s.previous = e.name
}

// compareDigests passes the first engine's archive through this engine. The image must keep its digest.
func (s *suite) compareDigests(m *machine) {
	const push, digest = `cube image push -name same:1 -t '{{.Config.Digest}}' `, `sha256:[0-9a-f]{64}`
	archive := "/shared/" + s.first + "/1.tar"
	pushed := m.expect(push+"- <"+archive, digest)
	s.digest = cmp.Or(s.digest, pushed)
	name := m.expect("docker load -q -i "+archive, `Loaded image: (\S+)`)
	m.expect(push+name, s.digest)
}

// testDriver runs the driver's own tests for loading images against the engine. They cover failures that are hard to
// cause from the outside, such as a base image that is removed during a load.
func (s *suite) testDriver(m *machine) {
	_, err := execute(m.Context(), "env", "DOCKER_HOST="+m.socket, s.shared+"/driver.test",
		"-test.run=^TestLoad|^TestAttackLoaded")
	if err != nil {
		m.Error(err)
	}
}
