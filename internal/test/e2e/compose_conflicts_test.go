//go:build integration

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// composeMachine is a machine on which Compose projects meet other users of Docker.
type composeMachine struct {
	*soloAgent
	projects string
}

func newComposeMachine(t *testing.T) *composeMachine {
	m := newRouter(t).attach(t, "m", 1).withDocker(t)
	return &composeMachine{newSoloAgent(t, m, "127.0.0.1", "-host-access").boot(), t.TempDir()}
}

// run runs a project with one service, which the lines continue. It fails the test unless the output has all of want.
func (m *composeMachine) run(project, lines string, want ...string) string {
	m.t.Helper()
	dir := filepath.Join(m.projects, project)
	text := "services:\n  app:\n    image: cube/hello:1\n    command: -listen :80\n    restart: always\n" + lines
	if err := os.MkdirAll(dir, 0o755); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte(text), 0o644); err != nil {
		m.t.Fatal(err)
	}
	out := m.host.sh(m.t,
		"cd %s; CUBE_ADDR=http://%s:5555 %s run -accept-host-access %s 2>&1 && echo succeeded || true",
		dir, m.bind, binary, project)
	for _, part := range want {
		if !strings.Contains(out, part) {
			m.t.Fatalf("the run of %s lacks %q:\n%s", project, part, out)
		}
	}
	return out
}

// awaitNamed returns the ID of the job's running container that has the name, once it is not the previous one.
func (m *composeMachine) awaitNamed(job, name, previous string) (id string) {
	m.t.Helper()
	awaitText(m.t, "the container "+name, "new", func() string {
		id = m.host.sh(m.t, "docker ps -qf 'name=^%s$' -f label=cube.job=%s", name, job)
		if id == "" || id == previous {
			return m.host.sh(m.t, "docker ps -a --format '{{.Names}} {{.Status}}'")
		}
		return "new"
	})
	return id
}

func TestComposeContainerName(t *testing.T) {
	t.Parallel()
	m := newComposeMachine(t)
	const named = "    container_name: blog_db\n"
	m.host.sh(t, "docker create --name blog_db cube/hello:1 -listen :80")
	m.run("blog", named, "compose.yaml:6: services.app.container_name", "docker rename blog_db blog_db-old", "succeeded")
	m.awaitNamed("blog", "cube-blog-app-.*", "")

	m.host.sh(t, "docker rename blog_db blog_db-old")
	id := m.awaitNamed("blog", "blog_db", "")
	m.host.sh(t, "docker kill blog_db")
	id = m.awaitNamed("blog", "blog_db", id)
	if out := m.run("blog", named+"    environment: {A: b}\n", "succeeded"); strings.Contains(out, "container_name") {
		t.Errorf("the update warns about the job's own name:\n%s", out)
	}
	if now := m.host.sh(t, "docker ps -qf name=^blog_db$"); now == "" || now == id {
		t.Errorf("after the update, container %q has the name; before, it was %s", now, id)
	}
	m.host.sh(t, "docker inspect blog_db-old")

	m.run("copy", named, `job "blog" has that name`, "succeeded")
	const routed = "    container_name: site\n    x-cube: {routes: [{host: site.localhost, port: 80}]}\n"
	m.run("site", routed, "services.app.container_name", "beside the old one", "succeeded")
}

func TestComposeWarnsBeforeAMove(t *testing.T) {
	t.Parallel()
	m := newComposeMachine(t)
	m.host.sh(t, `docker run -d -l com.docker.compose.project=mailer -l com.docker.compose.oneoff=False cube/hello:1
		docker cp %s $(docker create -v queue_data:/data cube/hello:1):/data`, write(t, "messages", "one"))
	m.run("mailer", "", "would run twice", "docker compose -p mailer stop", "succeeded")
	if out := m.run("mailer", "", "succeeded") + m.run("other", "", "succeeded"); strings.Contains(out, "twice") {
		t.Errorf("a later run, or another project, got the warning:\n%s", out)
	}
	m.run("queue", "    volumes: ['data:/var/lib/rabbitmq']\nvolumes: {data: {}}\n", "same host name", "volume import")
}

func TestComposeConflictsAreRefusedBeforehand(t *testing.T) {
	t.Parallel()
	m := newComposeMachine(t)
	m.host.sh(t, `docker run -d --name shop-app-1 -l com.docker.compose.project=shop -p 8080:80 cube/hello:1 -listen :80
		docker network create --subnet 10.42.0.0/16 wide`)
	m.host.daemon(t, helloBinary, "-listen", "127.0.0.1:8081")
	awaitText(t, "the list of sockets", ":8081", func() string { return m.host.sh(t, "ss -lnt") })
	const (
		external = "    networks: [proxy]\nnetworks:\n  proxy: {external: true}\n"
		subnet   = "networks:\n  default: {ipam: {config: [{subnet: 10.42.1.0/24}]}}\n"
	)
	for lines, want := range map[string]string{
		"    ports: ['5555:80']\n":            "compose.yaml:6: services.app.ports: Cube itself uses port 5555",
		"    ports: ['8080:80']\n":            "container shop-app-1. Publish another port, or run 'docker compose -p shop stop'",
		"    ports: ['8081:80']\n":            "port 8081 on n1 is in use by a program outside Cube",
		"    ports: ['192.0.2.77:8082:80']\n": "doesn't have the address 192.0.2.77",
		external:                              "compose.yaml:8: networks.proxy: the external network proxy doesn't exist",
		subnet:                                "docker network rm wide",
	} {
		if out := m.run("shop", lines, want); strings.Contains(out, "succeeded") {
			t.Fatalf("the run succeeded:\n%s", out)
		}
	}
	m.says("task status shop", "not found")

	m.host.sh(t, "docker stop shop-app-1; docker network rm wide; docker network create proxy")
	m.run("blog", external, "succeeded")
	m.run("shop", "    ports: ['8080:80']\n"+subnet, "succeeded")
	m.run("other", subnet, `subnet 10.42.1.0/24 overlaps a network of job "shop"`)
	// What the job itself has is not in its way.
	m.run("shop", "    ports: ['127.0.0.1:8080:80']\n"+strings.Replace(subnet, "1.0/24", "0.0/23", 1), "succeeded")
	m.says("task stop shop", "has stopped")
	if out := m.run("other", subnet, "succeeded"); strings.Contains(out, "restarting") {
		t.Errorf("the stopped job's network was in the way:\n%s", out)
	}
}
