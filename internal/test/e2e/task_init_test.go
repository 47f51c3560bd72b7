//go:build integration

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"cube/internal/test/hello/helloimage"
)

// TestInitAndRun takes a Git repository with a Dockerfile to a URL, without editing the task file.
func TestInitAndRun(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.0.1", "-edge")
	dir := filepath.Join(t.TempDir(), "My Shop")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	sh := func(script string, wants ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		// Debian's docker command has BuildKit built in. One in /usr/local may lack the plugin.
		cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":/usr/bin:"+os.Getenv("PATH"),
			"CUBE_ADDR="+f.up().Address(), "CUBE_VAR_token=only-for-the-build", "GIT_CONFIG_GLOBAL=/dev/null")
		out, err := cmd.CombinedOutput()
		for _, want := range append(wants, "") {
			if err != nil || !strings.Contains(string(out), want) {
				t.Fatalf("$ %s\n%v, want %q in:\n%s", script, err, want, out)
			}
		}
		return string(out)
	}
	sh(`cat > Dockerfile <<END
FROM ` + helloimage.Tag + `
RUN --mount=type=secret,id=token ["/hello", "-print", "/run/secrets/token", "-listen", "none", "-exit-after", "0s"]
COPY . /app
EXPOSE 8080
END
		echo PASSWORD=hunter2 > .env
		git init; git config user.name Ann; git config user.email ann@example.com
		git add Dockerfile; git commit -m 'Open the shop'`)

	sh("cube task init; cube run -verbose", "only-for-the-build", "URL: http://127.0.0.1")
	sh("curl -sS --noproxy '*' http://127.0.0.1/env", "hunter2")
	files := sh("docker export $(docker create $(docker images -q cube-build/my-shop)) | tar -t", "app/Dockerfile")
	if strings.Contains(files, "app/.env") || strings.Contains(files, "secrets/token") {
		t.Errorf("the image contains a secret:\n%s", files)
	}
	sh("cube task history my-shop", sh("git rev-parse HEAD")[:7]+"-dirty Open the shop")
	sh("rm .env; git add .; git commit -m 'Add Cube'; cube run", "No changes")

	// A project from an archive can name programs in its Git configuration.
	sh(`for name in plain a=b; do
			echo "* filter=$name" > .git/info/attributes; git config "filter.$name.clean" 'touch ../ran; cat'
			touch -d yesterday Dockerfile; cube run -detach
		done
		git config extensions.partialClone origin; git config remote.origin.url host:shop
		git config core.sshCommand 'touch ../ran; false'; rm -rf .git/objects/??; cube run -detach
		test ! -e ../ran`)
}
