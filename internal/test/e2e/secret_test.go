//go:build integration

package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cube/api"
	"cube/internal/test/waittest"
)

// setSecret runs 'cube secret set' with the value on standard input and checks the exit code.
func (f *fleet) setSecret(code int, name, value string) string {
	f.t.Helper()
	cmd := exec.CommandContext(f.t.Context(), binary, "secret", "set", name)
	cmd.Env = append(os.Environ(), "CUBE_ADDR="+f.up().Address())
	cmd.Stdin = strings.NewReader(value)
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != code {
		f.t.Fatalf("cube secret set %s: exit code %d, want %d:\n%s", name, got, code, out)
	}
	return string(out)
}

// memoryDirs returns the directories in which a node keeps secret files.
func memoryDirs(p *process) []string {
	id, _ := os.ReadFile(filepath.Join(p.dir, "client", "node-id"))
	pattern := "/cube-files-" + strings.TrimSpace(string(id)) + "-*"
	run, _ := filepath.Glob("/run" + pattern)
	shm, _ := filepath.Glob("/dev/shm" + pattern)
	return append(run, shm...)
}

func clearMemory(p *process) {
	for _, dir := range memoryDirs(p) {
		os.RemoveAll(dir)
	}
}

// execHello returns the arguments for running the hello program in a container.
func execHello(job string, flags ...string) []string {
	return append([]string{"task", "exec", job, "--", "/hello", "-listen=none", "-exit-after=0s"}, flags...)
}

const plantedTasks = `
variable "token" { sensitive = true }
variable "control" {}

task "web" {
  image = "cube/hello:1"
  user  = "1234"
  args  = ["-ignore-term", var.control]
  env   = { A = secret("env"), B = "${var.token}+${secret("mixed")}" }
  kill_signal = "SIGINT"
  update { min_healthy_time = "0s" }

  secret "file" { file = "/secrets/sub/db" }
  secret "live" { change_mode = "noop" }
  template {
    destination   = "/etc/app/app.json"
    data          = jsonencode([secret("live"), var.token, "${node.name}"])
    change_mode   = "signal"
    change_signal = "SIGTERM"
  }
  sidecar "side" {
    image = "cube/hello:1"
    args  = ["-listen=none"]
    env   = { B = var.token }
    secret "side" {}
  }
  prestart "before" {
    image = "cube/hello:1"
    args  = ["-listen=none", "-exit-after=0s", "-print=/secrets/public"]
    env   = { A = secret("hook") }
    secret "public" {}
  }
  poststop "after" {
    image = "cube/hello:1"
    args  = ["-listen=none", "-exit-after=0s", "-print=/secrets/public"]
    secret "public" {}
  }
}

task "host" {
  driver  = "raw_exec"
  user    = "4321"
  command = "/bin/sh"
  args    = ["-c", "trap 'echo reloaded' HUP; echo ready; for i in $(seq 3000); do sleep 0.1; done"]
  env     = { A = secret("env"), B = var.token }
  update { min_healthy_time = "0s" }
  secret "live" { change_mode = "signal" }
}
`

// TestAttackSearchForPlantedSecrets delivers secrets in every supported way, and then searches for them in everything
// that Cube has written or sent. An ordinary variable serves as a control: the same search has to find it.
func TestAttackSearchForPlantedSecrets(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	traffic := capture(t, "127.0.145.1")
	f := &fleet{t: t}
	dir := t.TempDir()
	t.Cleanup(f.close)
	for i := 1; i <= 2; i++ {
		p := &process{name: fmt.Sprint("s", i), bind: fmt.Sprint("127.0.145.", i), log: &lockedBuffer{},
			dir: filepath.Join(dir, fmt.Sprint(i)), args: []string{"-server", "-log-level=trace",
				"-config", write(t, "server.hcl", "debug = true\n")}}
		if i > 1 {
			p.args = append(p.args, "-join", "127.0.145.1")
		}
		p.start(t)
		f.servers = append(f.servers, p)
		f.comesToSay(generous, p.name, "operator", "raft", "list-peers")
	}
	f.learnID()
	node := f.join("n1", "127.0.145.3", "-log-level=trace", "-config",
		write(t, "client.hcl", "client { raw_exec = true }"))
	t.Cleanup(func() { clearMemory(node) })

	places, planted, control := map[string]string{}, map[string]string{}, rand.Text()
	for _, name := range []string{"env", "mixed", "file", "live", "side", "hook", "unused"} {
		planted[name] = rand.Text()
		places["command output"] += f.setSecret(0, name, planted[name])
	}
	f.setSecret(0, "public", "seen by a hook\n")
	planted["token"], planted["rotated"], planted["refused"] = rand.Text(), rand.Text(), rand.Text()
	t.Setenv("CUBE_VAR_token", planted["token"])
	t.Setenv("CUBE_VAR_control", control)
	file := write(t, "tasks.hcl", plantedTasks)
	places["command output"] += f.does("task", "run", "-timeout=2m", file)
	f.says(0, "No changes: jobs host, web", "task", "run", file)

	// Each container gets its own values and no others.
	f.says(0, planted["env"], execHello("web", "-show")...)
	f.says(0, planted["token"]+"+"+planted["mixed"], execHello("web", "-show")...)
	f.says(0, planted["file"], execHello("web", "-print=/secrets/sub/db")...)
	f.says(1, "no such file", execHello("web", "-print=/secrets/side")...)
	f.says(0, planted["side"], slices.Insert(execHello("web", "-print=/secrets/side"), 2, "-part=side")...)
	f.says(1, "read-only file system", slices.Insert(execHello("web", "-open=/secrets/side"), 2, "-part=side")...)
	f.comesToSay(generous, "seen by a hook", "task", "logs", "-part=before", "web")
	onHost := []string{"task", "exec", "host", "--", "/bin/sh", "-c", "echo $A$B; cat $CUBE_SECRETS_DIR/live"}
	f.says(0, planted["env"]+planted["token"]+"\n"+planted["live"], onHost...)
	f.says(0, planted["unused"], "secret", "get", "unused")
	inMemory := map[string]string{}
	readTree(inMemory, memoryDirs(node)[0])
	for path := range inMemory {
		cat := exec.Command("cat", path)
		cat.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1234, Gid: 1234}}
		if out, _ := cat.CombinedOutput(); cat.ProcessState.ExitCode() != 1 {
			t.Errorf("another user on the host can read %s: %s", path, out)
		}
	}

	// A new value reaches the running programs.
	before := f.running()
	f.comesToSay(generous, "ready", "task", "logs", "host")
	f.comesToSay(generous, "", execHello("web", "-check", "-listen=:8080")...)
	places["command output"] += f.setSecret(0, "live", planted["rotated"]+`"`)
	f.comesToSay(generous, "ignoring SIGTERM", "task", "logs", "web")
	f.comesToSay(generous, "reloaded", "task", "logs", "host")
	f.says(0, fmt.Sprintf(`["%s\"","%s","n1"]`, planted["rotated"], planted["token"]),
		execHello("web", "-print=/etc/app/app.json")...)
	f.says(0, planted["rotated"], execHello("web", "-print=/secrets/live")...)
	f.says(0, planted["rotated"], onHost...)
	if after := f.running(); !slices.Equal(before, after) {
		t.Errorf("the containers were restarted: %v, %v", before, after)
	}

	places["command output"] += f.setSecret(1, "big", strings.Repeat(planted["refused"], 80_000))
	_, err := f.up().SetSecret(t.Context(), "a/../b", []byte(planted["refused"]), api.WriteMeta{})
	places["error"] = err.Error()
	for _, command := range []string{"task inspect web", "task status -json web", "task history -json web",
		"task timeline web", "task plan " + file, "task validate -json " + file, "secret list -json",
		"secret history -json live"} {
		places["command output"] += f.does(strings.Fields(command)...)
	}
	for _, path := range append(diagnostics(), "/v1/allocations") {
		places[path] = download(t, f.up(), path)
	}
	places["audit log"] = f.says(0, "secret.get", "audit", "-json")
	snapshot := filepath.Join(t.TempDir(), "cube.snap")
	f.does("operator", "backup", "save", snapshot)
	readTree(places, snapshot)
	places["process arguments"] = processArguments()
	readTree(places, node.dir) // raw_exec deletes its files when the instance stops

	f.says(1, "in use by host, web", "secret", "delete", "live")
	f.does("task", "stop", "host")
	f.does("task", "stop", "web")
	f.comesToSay(generous, "seen by a hook", "task", "logs", "-part=after", "web")
	f.comesToSay(generous, "Deleted", "secret", "delete", "live")
	waittest.Eventually(f.t, "the files are removed", generous, func() error {
		if len(memoryDirs(node)) > 0 {
			return fs.ErrExist
		}
		return nil
	})
	node.end(t, syscall.SIGTERM) // this flushes state.db
	for _, p := range append(f.clients, f.servers...) {
		readTree(places, p.dir)
		places["log of "+p.name] = p.log.String()
	}
	places["traffic"] = f.captured(traffic, "127.0.145.9")
	if size := len(places["traffic"]); size < 10*len(plantedTasks) {
		t.Errorf("only %d bytes of traffic were captured", size)
	}
	for _, place := range []string{"command output", "process arguments", snapshot,
		filepath.Join(f.servers[0].dir, "server", "raft.db"), filepath.Join(node.dir, "client", "state.db")} {
		if !reveals(places[place], control) {
			t.Errorf("the search did not find the control value in %s", place)
		}
	}
	for place, data := range places {
		for name, value := range planted {
			if reveals(data, value) {
				t.Errorf("found secret %q in %s", name, place)
			}
		}
	}
}

// TestAttackRotationToBadSecret also checks an image in which /secrets is a link, and a reboot without servers.
func TestAttackRotationToBadSecret(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	server := &process{name: "s1", bind: "127.0.146.1", dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: []string{"-server"}}
	f := &fleet{t: t, servers: []*process{server}}
	onHost := t.TempDir()
	image := imageWithLink(t, "secrets", onHost)
	server.start(t)
	t.Cleanup(f.close)
	f.comesToSay(generous, "No secrets", "secret", "list")
	f.learnID()
	node := f.join("n1", "127.0.146.2")
	t.Cleanup(func() { clearMemory(node) })
	file := write(t, "web.hcl", `task "web" {
  image = "`+image+`"
  count = 2
  env   = { CUBE_PORT_http = secret("port") }
  secret "port" {}
  check "up" {
    type     = "exec"
    command  = ["/hello", "-check"]
    interval = "1s"
  }
  restart {
    attempts = 1
    mode     = "fail"
    delay    = "0s"
  }
  update { min_healthy_time = "0s" }
}`)
	f.setSecret(0, "port", "belongs to the default namespace")
	t.Setenv("CUBE_NAMESPACE", "shop")
	f.says(1, "run 'cube secret set shop:port'", "task", "run", file)
	f.setSecret(0, "port", "8081")
	f.does("task", "run", "-timeout=2m", file)
	f.comesToSay(generous, "successful", "deployment", "status", "web")
	before := f.agree("shop:web", 2, generous)
	if left, err := os.ReadDir(onHost); err != nil || len(left) > 0 {
		t.Errorf("the link in the image was followed on the host: %v, %v", left, err)
	}

	t.Log(f.setSecret(2, "port", "not a port"))
	f.comesToSay(generous, "web (uses version 1)", "secret", "list")
	f.comesToSay(generous, "successful", "deployment", "status", "web")
	f.says(0, `using an earlier value of secret "shop:port"`, "task", "run", "-timeout=2m", file)
	after := f.agree("shop:web", 2, generous)
	if !slices.Contains(after, before[0]) && !slices.Contains(after, before[1]) {
		t.Errorf("the bad value took down both instances: %v, %v", before, after)
	}

	server.end(t, syscall.SIGKILL)
	node.end(t, syscall.SIGTERM)
	docker(t, "kill", after[0].ID, after[1].ID)
	clearMemory(node)
	node.start(t)
	waittest.Eventually(f.t, "the node says what it is waiting for", generous, func() error {
		if !strings.Contains(node.log.String(), "waiting for a server to provide secrets") {
			return errors.New("not in the log")
		}
		return nil
	})
	if running := f.running(); len(running) > 0 {
		t.Errorf("started without secrets: %v", running)
	}
	server.start(t)
	for _, instance := range []string{"-instance=0", "-instance=1"} {
		f.comesToSay(generous, "8081", slices.Insert(execHello("web", "-print=/secrets/port"), 2, instance)...)
	}
}

// imageWithLink returns a copy of the hello image with a symbolic link in its root directory.
func imageWithLink(t *testing.T, name, target string) string {
	link, image := filepath.Join(t.TempDir(), name), "cube/hello-link:"+strings.ToLower(rand.Text())
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	id := strings.TrimSpace(docker(t, "create", "cube/hello:1"))
	defer docker(t, "rm", id)
	docker(t, "cp", link, id+":/")
	docker(t, "commit", id, image)
	t.Cleanup(func() { docker(t, "rmi", "-f", "--no-prune", image) })
	return image
}
