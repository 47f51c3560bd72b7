package command

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/command/cli"
	"cube/command/submit"
)

// Equal values are encrypted alike, so a plan without changes shows that a job has exactly the values in the files.
func TestMissingEnvFilesKeepTheirValues(t *testing.T) {
	project := func(image string, files map[string]string) string {
		dir := t.TempDir()
		files["defaults.env"] = "A=default\nB=default\nC=default"
		files[submit.DefaultFile] = "task \"web\" {\nimage = \"" + image +
			"\"\nenv_file = [\"defaults.env\", \".env\"]\n}"
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return filepath.Join(dir, submit.DefaultFile)
	}
	withCluster(t, 1, func(u user) {
		u.types(1, "run", project("web:1", map[string]string{}))
		u.complains(`cannot read ".env", and the job has no values from it yet`)

		u.env[cli.NamespaceVariable] = "staging"
		u.types(0, "run", "-detach", project("web:1", map[string]string{".env": "A=hush1"}))
		u.complains("gets no values from .env", "into .env.staging")
		u.types(cli.ExitUnchanged, "task", "plan", project("web:1", map[string]string{".env": ""}))

		// Values that a job has once got from .env stay, but neither new nor changed ones arrive.
		shared := project("web:1", map[string]string{".env": "A=hush1\nB=hush2", ".env.staging": "B=hush3"})
		u.types(0, "run", "-detach", "-allow-read", filepath.Join(filepath.Dir(shared), ".env"), shared)
		u.types(cli.ExitUnchanged, "task", "plan",
			project("web:1", map[string]string{".env": "A=hush4\nB=hush2\nD=hush5", ".env.staging": "B=hush3"}))
		u.complains("once got from .env: A")

		for _, image := range []string{"web:2", "web:3"} {
			u.types(0, "run", "-detach", project(image, map[string]string{}))
			u.complains("once got from .env: A", ".env.staging not found")
		}
		u.types(cli.ExitUnchanged, "task", "plan",
			project("web:3", map[string]string{".env": "A=other", ".env.staging": "A=hush1\nB=hush3"}))
		u.types(cli.ExitChanges, "task", "plan", project("web:3", map[string]string{".env": ""}))

		u.types(0, "task", "history", "-json", "web")
		if strings.Contains(u.stdout.String(), "hush") {
			u.t.Errorf("the history shows values:\n%s", u.stdout.String())
		}
	})
}

func TestNamespaceInTheFileGetsNoDotEnv(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, submit.DefaultFile)
	err := errors.Join(os.WriteFile(filepath.Join(dir, ".env"), []byte("A=hush"), 0o600),
		os.WriteFile(file, []byte(`job "staging:shop" {
			task "web" {
				image    = "web:1"
				env_file = ".env"
			}
		}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	withCluster(t, 1, func(u user) {
		u.types(1, "run", "-detach", file)
		u.complains("job staging:shop would get .env", "add -namespace staging")
		u.types(cli.ExitChanges, "task", "plan", "-allow-read", filepath.Join(dir, ".env"), file)
		if err := os.Symlink(".env", filepath.Join(dir, ".env.staging")); err != nil {
			u.t.Fatal(err)
		}
		u.types(0, "run", "-detach", file)
	})
}
