//go:build integration && long

package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

// tagSite is a site in which every node has Debian's docker-registry on its loopback address. All serve one directory.
type tagSite struct {
	*site
	builder *machine // pushes the images, so that no node has one that it hasn't pulled
	config  string
	logs    []*lockedBuffer // of the nodes' registries
}

const tagRegistry = "127.0.0.1:5000/"

func TestImageTags(t *testing.T) {
	flags := []string{"-config", write(t, "client.hcl",
		fmt.Sprintf("client {\nregistry %q { namespaces = [\"team\"] }\n}\n", tagRegistry+"private"))}
	s := &tagSite{site: newSite(t, newRouter(t), nil, flags, flags), builder: bootMachine(t, "ci").withDocker(t)}
	s.config = write(t, "registry.yml", fmt.Sprintf(
		"version: 0.1\nstorage: {filesystem: {rootdirectory: %s}, delete: {enabled: true}}\nhttp: {addr: %q}\n",
		t.TempDir(), strings.TrimSuffix(tagRegistry, "/")))
	s.serve(s.builder)
	s.startRegistries()
	for _, scenario := range []struct {
		name string
		run  func()
	}{
		{"a moved tag is a change", s.movedTag},
		{"a broken image is reverted", s.brokenImage},
		{"a database waits for -pull", s.database},
		{"a task can start with the node's image", s.localImage},
		{"the registry is down", s.registryDown},
		{"another namespace learns nothing", s.privateImage},
		{"a job without a digest is not restarted", s.unpinnedJob},
		{"the registry deletes the image", s.deletedDigest},
		{"scaling, restarts and failovers keep the image", s.keptImage}, // It ends a machine, so it comes last.
	} {
		t.Run(scenario.name, func(inner *testing.T) {
			s.t = inner
			defer func() { s.t = t }()
			scenario.run()
		})
	}
}

func (s *tagSite) serve(m *machine) *lockedBuffer {
	log := m.daemon(s.t, "sh", "-c", `echo $$ >/run/registry.pid; exec docker-registry serve "$0"`, s.config)
	awaitText(s.t, "the registry's log", "listening on", log.String)
	return log
}

func (s *tagSite) startRegistries() {
	for _, n := range s.clients {
		s.logs = append(s.logs, s.serve(n.host))
	}
}

func (s *tagSite) withoutRegistries(do func()) {
	for _, n := range s.clients {
		n.host.sh(s.t, "kill $(cat /run/registry.pid); while curl -so /dev/null %s; do sleep 0.05; done", tagRegistry)
	}
	defer s.startRegistries()
	do()
}

// build makes an image whose file /version and label both hold code.
func (s *tagSite) build(m *machine, image, code string, lines ...string) {
	dir := filepath.Dir(write(s.t, "Dockerfile",
		fmt.Sprintf("FROM cube/hello:1\nCOPY version /\nLABEL code=%s\n%s", code, strings.Join(lines, "\n"))))
	m.sh(s.t, "cd %s; echo code-%s >version; docker build -qt %s .", dir, code, image)
}

func (s *tagSite) publish(name, code string, lines ...string) (image string) {
	s.build(s.builder, tagRegistry+name, code, lines...)
	s.builder.sh(s.t, "docker push -q %s", tagRegistry+name)
	return tagRegistry + name
}

// runs waits until the engines run exactly the given code for a task, and returns the containers' IDs.
func (s *tagSite) runs(task string, want ...string) (ids string) {
	s.t.Helper()
	waittest.Eventually(s.t, fmt.Sprint(task, " runs ", want), generous, func() error {
		var got []string
		ids = ""
		for _, n := range s.clients {
			out := n.host.sh(s.t, `docker ps -f label=cube.task=%s --format '{{.ID}}={{.Label "code"}}'`, task)
			for line := range strings.FieldsSeq(out) {
				id, code, _ := strings.Cut(line, "=")
				ids += id
				got = append(got, code)
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("it runs %v", got)
		}
		return nil
	})
	return ids
}

// onlyOn makes the other node ineligible while it calls do.
func (s *tagSite) onlyOn(node int, do func()) {
	other := s.clients[1-node].name
	s.does("node", "eligibility", "-disable", other)
	defer s.does("node", "eligibility", "-enable", other)
	do()
}

func (s *tagSite) localImage() {
	image := s.publish("local", "one")
	for _, n := range s.clients {
		n.host.sh(s.t, "docker pull -q %s", image)
	}
	s.publish("local", "two")
	file := taskFile(s.t, "local", image, `pull = "missing"`)
	s.does("run", file)
	s.runs("local", "one")
	s.says(0, "No changes", "run", file)
	s.does("run", "-pull", file)
	s.runs("local", "two")
}

func (s *tagSite) movedTag() {
	file := taskFile(s.t, "moved", s.publish("moved", "one"), "count = 2",
		`release { args = ["-print", "/version", "-listen", "none", "-exit-after", "0s"] }`)
	s.does("run", file)
	s.says(0, "", "task", "plan", file)
	s.publish("moved", "two")
	s.says(1, "moved@sha256:", "task", "plan", file)
	s.does("run", file)
	s.runs("moved", "two", "two")
	s.says(0, "code-two", "task", "logs", "-release", "moved")
	s.says(0, "No changes", "run", file)
	starts := 0
	for _, n := range s.clients {
		starts += len(strings.Fields(n.host.sh(s.t,
			"docker events --since 1 --until %d -f event=start -f label=code=two --format '{{.Actor.ID}}'",
			time.Now().Unix()+1))) // Docker would round "now" down to a second.
	}
	if starts != 3 {
		s.t.Errorf("the new code started %d times, want one release step and two instances", starts)
	}
	s.says(0, "digests-from=n", "audit", "-json")
	s.does("task", "stop", "moved")
}

func (s *tagSite) keptImage() {
	s.onlyOn(1, func() { s.does("run", taskFile(s.t, "kept", s.publish("kept", "one"))) })
	s.publish("kept", "two")
	s.onlyOn(0, func() { s.does("task", "scale", "kept", "2") })
	s.runs("kept", "one", "one")
	s.onlyOn(1, func() { s.does("task", "restart", "kept") })
	s.runs("kept", "one", "one")
	s.clients[1].host.halt()
	s.clients = s.clients[:1]
	s.runs("kept", "one", "one")
}

func (s *tagSite) brokenImage() {
	// The old instance stops first, so the revert has to start it again, on the node that never had its image.
	file := write(s.t, "broken.hcl", fmt.Sprintf(`task "broken" {
		image = %q
		update {
			auto_revert      = true
			order            = "stop-first"
			min_healthy_time = "5s"
			healthy_deadline = "30s"
		}
	}`, s.publish("broken", "one")))
	s.onlyOn(0, func() { s.does("run", file) })
	s.publish("broken", "bad", `CMD ["-listen", "none", "-exit-after", "0s", "-exit-code", "1"]`)
	s.onlyOn(1, func() {
		s.says(2, "", "run", file)
		s.runs("broken", "one")
	})
	if got := s.of("broken"); len(placedOn(got, "n2")) == 0 {
		s.t.Errorf("got %s, want an instance on n2", names(got))
	}
	s.does("task", "stop", "broken")
}

func (s *tagSite) database() {
	file := write(s.t, "shop.hcl", fmt.Sprintf(`job "shop" {
		task "web" { image = %q }
		task "db" {
			image = %q
			volume "data" { destination = "/data" }
		}
	}`, s.publish("web", "one"), s.publish("db:18", "one")))
	s.does("run", file)
	before := s.runs("db", "one")
	s.publish("web", "two")
	s.publish("db:18", "two")
	s.says(0, "-pull", "run", file)
	s.runs("web", "two")
	if s.runs("db", "one") != before {
		s.t.Error("the database was restarted")
	}
	s.finds("image-tag " + tagRegistry + "db:18")
	s.does("run", "-pull", file)
	s.runs("db", "two")
	s.does("task", "stop", "shop")
}

func (s *tagSite) finds(want string) {
	s.t.Helper()
	if _, lines := s.findings(); !strings.Contains(strings.Join(lines, "\n"), want) {
		s.t.Errorf("the doctor finds %q, want %q", lines, want)
	}
}

func (s *tagSite) registryDown() {
	image := s.publish("down", "one")
	const everywhere = "count = 2\nconstraint { distinct_hosts = true }"
	s.does("run", taskFile(s.t, "down", image, everywhere))
	before := s.runs("down", "one", "one")
	s.says(1, "it doesn't exist, or needs a login", "task", "plan", taskFile(s.t, "typo", tagRegistry+"typo"))
	s.withoutRegistries(func() {
		changed := taskFile(s.t, "down", image, everywhere, `env = { A = "b" }`, "config { force_pull = true }")
		s.says(1, "nothing was changed", "run", "-pull", changed)
		s.says(0, "cannot look up image "+image, "run", changed)
		if s.runs("down", "one", "one") == before {
			s.t.Error("the instances were not replaced")
		}
		for _, n := range s.clients {
			s.build(n.host, "local:1", n.name)
		}
		s.says(0, "local:1 is not from a registry", "run", taskFile(s.t, "local", "local:1", everywhere))
		s.runs("local", "n1", "n2")
		s.finds("image-copies local:1")
		s.comesToSay(generous, "Instances run different code", "task", "status", "local")
		s.comesToSay(generous, "Image local:1 is ", "status")
	})
	s.does("task", "stop", "down")
	s.does("task", "stop", "local")
}

func (s *tagSite) privateImage() {
	image := s.publish("private/app", "one")
	requests := func() (all string) {
		for _, log := range s.logs {
			all += log.String()
		}
		return all
	}
	for command, code := range map[string]int{"plan": 255, "run": 1} {
		out := s.says(code, "may not use image", "task", command, taskFile(s.t, "blog:web", image))
		if strings.Contains(out, "sha256") || strings.Contains(requests(), "/private/") {
			s.t.Errorf("the registry was asked: %s", out)
		}
	}
	s.says(1, "app@sha256:", "task", "plan", taskFile(s.t, "team:web", image))
	awaitText(s.t, "the registries' logs", "/private/", requests)
}

// unpinnedJob has the state that an earlier Cube leaves behind: a version with only a tag, which the nodes have pulled.
func (s *tagSite) unpinnedJob() {
	image := s.publish("old", "one")
	for _, n := range s.clients {
		n.host.sh(s.t, "docker pull -q %s", image)
	}
	file := taskFile(s.t, "old", image)
	s.withoutRegistries(func() { s.does("run", file) })
	before := s.runs("old", "one")
	s.says(0, "No changes", "run", file)
	if s.runs("old", "one") != before {
		s.t.Error("the instance was restarted")
	}
	s.publish("old", "two")
	s.does("run", file)
	s.runs("old", "two")
	s.does("task", "stop", "old")
}

func (s *tagSite) deletedDigest() {
	image := s.publish("deleted", "one")
	s.onlyOn(0, func() { s.does("run", taskFile(s.t, "deleted", image)) })
	s.builder.sh(s.t,
		"d=$(docker inspect -f '{{index .RepoDigests 0}}' %s); curl -fX DELETE %sv2/deleted/manifests/${d#*@}",
		image, tagRegistry)
	s.onlyOn(1, func() {
		s.does("task", "scale", "-detach", "deleted", "2")
		s.comesToSay(generous, "the registry doesn't have this digest", "task", "timeline", "deleted")
	})
	s.does("task", "stop", "deleted")
}
