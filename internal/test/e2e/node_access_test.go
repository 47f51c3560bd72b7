//go:build integration

package e2e

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func taskFile(t *testing.T, job, image string, lines ...string) string {
	t.Helper()
	return write(t, "task.hcl", fmt.Sprintf("task %q {\nimage = %q\n%s\nupdate { min_healthy_time = \"0s\" }\n}\n",
		job, image, strings.Join(lines, "\n")))
}

func TestAttackHostVolumes(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.140.1")
	config := ""
	for name, path := range map[string]string{"root": "/", "sys": "/sys", "engine": "/var/run/docker.sock",
		"lib": "/var/lib", "dev": "/dev", "sockets": "/run/cube", "server": f.servers[0].dir} {
		config += fmt.Sprintf("volume %q {\npath = %q\nnamespaces = [\"ops\"]\n}\n", name, path)
	}
	f.join("n2", "127.0.140.2", "-config", write(t, "client.hcl", "client {\n"+config+"}\n"))
	f.comesToSay(generous, "volume sockets: /run/cube would expose Cube's own files", "node", "status", "n2")
	f.comesToSay(generous, f.servers[0].dir+" would expose Cube's own files", "node", "status", "n2")

	var mounts []string
	for _, name := range []string{"dev", "engine", "lib", "root", "sys"} {
		mounts = append(mounts, fmt.Sprintf("volume %q {\ndestination = \"/v/%[1]s\"\nread_only = true\n}", name))
	}
	f.says(1, `task.hcl:3:1: namespace default may not use volume "dev"`,
		"run", taskFile(t, "agent", "cube/hello:1", mounts...))
	f.does("run", "-timeout", "2m", "-namespace", "ops", taskFile(t, "agent", "cube/hello:1", mounts...))
	hello := func(code int, want string, args ...string) string {
		t.Helper()
		return f.says(code, want, append([]string{"task", "exec", "ops:agent/agent", "--", "/hello", "-listen", "none",
			"-exit-after", "0s"}, args...)...)
	}
	hello(0, "CUBE_NAMESPACE=ops", "-print", "/proc/self/environ")
	hello(0, " /v/lib/", "-print", "/proc/self/mounts")
	hello(1, "no such file", "-print", "/v/lib/docker")
	hello(0, "", "-print", "/v/dev/null")
	hello(0, "root:", "-print", "/v/root/etc/passwd")
	for _, path := range []string{"/run/cube", "/var/run/docker.sock", "/proc/1", f.servers[0].dir + "/server"} {
		hello(1, "no such file", "-print", "/v/root"+path)
	}
	for line := range strings.Lines(hello(0, " /v/engine ", "-print", "/proc/self/mounts")) {
		if strings.Contains(line, " /v/dev/shm") {
			t.Errorf("secret files are reachable: %s", line)
		}
		if strings.Contains(line, " /v/") && !strings.HasPrefix(strings.Fields(line)[3], "ro") {
			t.Errorf("writable mount: %s", line)
		}
	}
}

func TestAttackPrivateImages(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	listed, unlisted, public := newRegistry(t), newRegistry(t), newRegistry(t)
	login := base64.StdEncoding.EncodeToString([]byte("node:password"))
	listed.login.Store(&login)
	unlisted.login.Store(&login)
	t.Setenv("DOCKER_CONFIG", filepath.Dir(write(t, "config.json",
		fmt.Sprintf(`{"auths": {%q: {"auth": %[3]q}, %[2]q: {"auth": %[3]q}}}`,
			filepath.Dir(listed.repository), filepath.Dir(unlisted.repository), login))))
	f := newAlone(t, "127.0.140.3", "-config", write(t, "client.hcl",
		fmt.Sprintf("client {\nregistry %q { namespaces = [\"shop\"] }\n}\n", listed.repository)))

	shop, private, open := listed.push("n1"), unlisted.push("1"), public.push("1")
	docker(t, "pull", open)
	for job, image := range map[string]string{"shop:web": shop, "web": private, "blog:web": open} {
		f.does("run", "-timeout", "2m", taskFile(t, job, image))
	}
	f.says(1, "task.hcl:2:9: namespace default may not use image", "run", taskFile(t, "thief", shop))

	digest := unlisted.repository + "@" + unlisted.digest("1")
	docker(t, "tag", digest, private) // An image that was pulled by its digest has no tag.
	const hint = "add namespace blog to a registry block"
	for job, c := range map[string]struct{ image, want string }{
		"blog:pull":     {unlisted.push("2"), hint},
		"blog:cached":   {private, hint},
		"blog:digest":   {digest, hint},
		"blog:id":       {unlisted.local("{{.ID}}")[0], "is an ID"},
		"id":            {listed.local("{{.ID}}")[0], "is an ID"},
		"blog:variable": {listed.repository + ":${node.name}", "namespace blog may not use image"},
	} {
		f.does("run", "-detach", taskFile(t, job, c.image))
		f.comesToSay(generous, c.want, "status", "-json", job)
	}
	if all := f.containers(); len(all) != 3 {
		t.Errorf("got containers %+v, want only the three that are allowed", all)
	}
}

// TestAttackVolumesAsLocalUser tries to reach the node's data from an account without any role.
func TestAttackVolumesAsLocalUser(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.140.4", "-config", write(t, "client.hcl", "client { raw_exec = true }"))
	node := f.servers[0]
	volumes := filepath.Join(node.dir, "client", "volumes")
	f.does("run", taskFile(t, "db", "cube/hello:1", `volume "data" { destination = "/data" }`,
		`ephemeral_disk { destination = "/scratch" }`))
	asUser := func(command ...string) error {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 4321, Gid: 4321}}
		return cmd.Run()
	}
	for _, dir := range []string{filepath.Dir(filepath.Dir(node.dir)), filepath.Dir(node.dir), node.dir,
		filepath.Dir(volumes), volumes} {
		if err := os.Chmod(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := asUser("touch", volumes+"/data_db/control"); err != nil {
		t.Fatalf("the account can't even write while the directories are open: %v", err)
	}
	node.end(t, syscall.SIGTERM)
	node.start(t)

	hostTask := func(name, volume string) string {
		return write(t, "task.hcl", fmt.Sprintf(`task %q {
  driver  = "raw_exec"
  user    = "4321"
  command = "/bin/sh"
  args    = ["-c", "touch $CUBE_VOLUME_DATA/started; exec sleep 3600"]
  %s
  update { min_healthy_time = "0s" }
}`, name, volume))
	}
	f.comesToSay(generous, "", "run", hostTask("own", `volume "data" {}`))
	f.comesToSay(generous, "", "task", "exec", "own", "--", "sh", "-c", "rm $CUBE_VOLUME_DATA/started")
	f.does("run", hostTask("other", ""))
	f.says(1, "Permission denied", "task", "exec", "other", "--", "touch", volumes+"/data_db/planted")

	elsewhere := filepath.Join(node.dir, "disk") // as if the volumes had a disk of their own
	if err := os.Mkdir(elsewhere, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(volumes, elsewhere, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(elsewhere, syscall.MNT_DETACH)
	for _, path := range append(filesIn(t, filepath.Dir(volumes)), filesIn(t, elsewhere)...) {
		if asUser("stat", path) == nil {
			t.Errorf("the account reaches %s", path)
		}
	}
}

// TestDockerLoginWithoutHome starts the agent as init systems do. The credential helper needs the variable too.
func TestDockerLoginWithoutHome(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	registry := newRegistry(t)
	login := base64.StdEncoding.EncodeToString([]byte("node:password"))
	registry.login.Store(&login)
	root, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	for name, content := range map[string]string{
		"config.json":            `{"credsStore": "home"}`,
		"credentials":            `{"Username": "node", "Secret": "password"}`,
		"docker-credential-home": "#!/bin/sh\nexec cat \"$HOME/credentials\"\n",
	} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(".", filepath.Join(home, ".docker")); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(home, root.HomeDir, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(root.HomeDir, syscall.MNT_DETACH)
	t.Setenv("PATH", home+":"+os.Getenv("PATH"))
	t.Setenv("DOCKER_CONFIG", "")
	for i, value := range []string{"", "/"} {
		t.Setenv("HOME", value)
		f := newAlone(t, fmt.Sprint("127.0.140.", 5+i))
		f.does("run", "-timeout", "2m", taskFile(t, "web", registry.push(fmt.Sprint(i))))
	}
}
