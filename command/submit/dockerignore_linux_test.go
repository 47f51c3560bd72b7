package submit

import (
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"cube/command/cli"
	"cube/command/project"
	"cube/jobspec"
)

func TestExtendIgnoreFiles(t *testing.T) {
	const tracked = "touch .env.example .env; git add -f .env.example .env; mkdir api; touch api/.env"
	const shared = tracked + "; echo tmp >.gitignore; "
	const sharedImage = ".env .env.example cube.hcl"
	for name, c := range map[string]struct {
		setUp string
		image string // the env files and task files that the build can copy afterwards
		says  string
	}{
		"nested": {"mkdir -p a/b v/.env; touch .env .env.local a/b/.env v/.env/x v/.env/y .envrc", ".envrc",
			"no longer sees .env, .env.local, a/b/.env, v/.env. "},
		"only the top is ignored": {"mkdir a; touch .env a/.env; echo .env >.dockerignore", "", "no longer sees a/.env. "},
		"tracked":                 {tracked, ".env.example", "no longer sees .env, api/.env. "},
		"odd names": {`for d in '[id]' ' a b' '^ü*' '#(x)'; do mkdir "$d"; touch "$d/.env.x"; done
			git add .; touch '[id]/.env.y'`, " a b/.env.x #(x)/.env.x [id]/.env.x ^ü*/.env.x", "sees [id]/.env.y. "},
		"CRLF": {`touch .env; printf 'tmp\r\n.git' >.dockerignore`, "", "no longer sees .env. "},
		"a later exception": {`mkdir a; touch a/.env a/.env.local; printf '**/.env\n**/.env.*\n!a\n' >.dockerignore`, "",
			"no longer sees a/.env, a/.env.local. "},
		"a deliberate exception": {`touch .env.a .env.b; printf '.env.*\n!.env.a\n' >.dockerignore`, ".env.a",
			"still lets the build copy .env.a into"},
		"own ignore file": {"touch .env Dockerfile.dockerignore", "", "no longer sees .env. "},
		"copies .env":     {`echo 'COPY ["./.env", "/"]' >>Dockerfile`, "", "remove the line that copies .env"},
		"copies another":  {"echo 'COPY .env.production .env' >>Dockerfile", "", "or add !.env.production to"},
		"copies the task": {"echo 'ADD cube.hcl /' >>Dockerfile", "", "copies cube.hcl, which"},
		"symbolic link":   {shared + "ln -s .gitignore .dockerignore", sharedImage, "sees api/.env. "},
		"hard link":       {shared + "ln .gitignore .dockerignore", sharedImage, "sees api/.env. "},
		"excludesFile":    {shared + "git config core.excludesFile .dockerignore", sharedImage, "sees api/.env. "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			shell := func(script string) string {
				cmd := exec.Command("sh", "-ec", script)
				cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				return string(out)
			}
			shell("git init -q; echo 'FROM scratch' >Dockerfile; " + c.setUp + "; touch cube.hcl")
			jobs := jobspec.Outline([]byte("task \"web\" {\nbuild {}\n}"), "cube.hcl", nil)
			var added, said strings.Builder
			s := &cli.Session{Meta: &cli.Meta{Stdout: &added, Stderr: &said, Environ: func() []string { return nil }}}
			if err := extendIgnoreFiles(t.Context(), s, jobs); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(said.String(), c.says) {
				t.Errorf("got %q, want %q", &said, c.says)
			}
			if got := copyableFiles(t); got != c.image {
				t.Errorf("the build can copy %q, want %q\n%s", got, c.image, &added)
			}
			if got := shell("git ls-files -ci --exclude-standard; git check-ignore cube.hcl || true"); got != "" {
				t.Errorf("Git ignores %q", got)
			}
			text := shell("cat .dockerignore")
			if crlf := strings.Count(text, "\r\n"); crlf > 0 && crlf != strings.Count(text, "\n") {
				t.Errorf("mixed line ends: %q", text)
			}
			added.Reset()
			if err := extendIgnoreFiles(t.Context(), s, jobs); err != nil || added.Len() > 0 {
				t.Errorf("the second time: %s %v", &added, err)
			}
		})
	}
}

// copyableFiles lists the env files and task files in the context of a build of the working directory.
func copyableFiles(t *testing.T) string {
	build, err := project.New(".", nil).CopyBuild(t.Context(), ".", "Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	defer build.Close()
	names, err := build.RemoveFunc(func(path string, _ fs.DirEntry) bool {
		return strings.Contains(path, "/.env") || strings.HasSuffix(path, ".hcl")
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}
