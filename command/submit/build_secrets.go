package submit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
	"cube/jobspec"
	"cube/jobspec/shell"
)

const dotEnv = ".env"

// buildSecrets returns the options and the environment that give 'docker build' its secrets. Values are never in the
// options, which other users can see. A task file can come from anyone, so it gets neither arbitrary environment
// variables nor the SSH agent unless the user hands them over.
func buildSecrets(ctx context.Context, s *cli.Session, files *Files, j *api.Job,
	b api.Build) (options, env []string, err error) {
	local := *files
	local.ownEnvFile = "" // A build's secrets stay on this computer, so they may come from .env for any namespace.
	read := local.reader(j.Source.FileName)
	for i, secret := range b.Secrets {
		value, err := buildSecretValue(s, read, secret)
		if err != nil {
			return nil, nil, buildError(j, b, fmt.Sprintf("secret %q", secret.ID),
				"build secret %q: %w", secret.ID, err)
		}
		name := fmt.Sprintf("CUBE_BUILD_SECRET_%d", i)
		options = append(options, "--secret=id="+secret.ID+",env="+name)
		env = append(env, name+"="+value)
	}
	if b.SSH {
		socket, err := project.RealPath(s.Getenv("SSH_AUTH_SOCK"))
		if err != nil || s.Getenv("SSH_AUTH_SOCK") == "" {
			return nil, nil, buildError(j, b, "ssh", "no SSH agent is running: start ssh-agent, and run ssh-add")
		}
		// The project's directory doesn't count: for a task file in /tmp, it contains the socket.
		if !files.repository(j.Source.FileName).UserAllows(socket) {
			return nil, nil, buildError(j, b, "ssh",
				`to let the build use your SSH keys, add -allow-read "$SSH_AUTH_SOCK"`)
		}
		options = append(options, "--ssh=default")
	}
	if len(options) == 0 {
		return nil, nil, nil
	}
	env = append(env, "DOCKER_BUILDKIT=1") // Docker 20.10 has BuildKit, but doesn't use it by default.
	help, err := dockerCommand(ctx, s, "build", "--help")
	if err != nil {
		return nil, nil, err
	}
	help.Env = append(help.Env, "DOCKER_BUILDKIT=1")
	if out, _ := help.Output(); !bytes.Contains(out, []byte("--secret")) {
		return nil, nil, errors.New("build secrets and ssh need BuildKit, which this docker command lacks: install the package docker-buildx or docker-buildx-plugin")
	}
	return options, env, nil
}

func buildSecretValue(s *cli.Session, read jobspec.ReadFunc, secret api.BuildSecret) (string, error) {
	if secret.File != "" {
		text, err := read(secret.File)
		if err == nil && strings.Contains(text, "\x00") {
			err = errors.New("it is not text")
		}
		if err != nil {
			return "", fmt.Errorf("cannot read %q: %w", secret.File, err)
		}
		return text, nil
	}
	// Secrets usually have lowercase IDs, and variables uppercase names.
	upper := strings.ToUpper(secret.Env)
	if value := cmp.Or(s.Getenv(variablePrefix+secret.Env), s.Getenv(variablePrefix+upper)); value != "" {
		return value, nil
	}
	env := map[string]string{}
	for _, name := range jobspec.EnvFileNames(dotEnv, s.Flags.Namespace) {
		text, err := read(name)
		if err == nil {
			_, err = shell.ParseEnvFile(text, env, func(string) (string, bool) { return "", false })
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("cannot read %q: %w", name, err)
		}
	}
	if value := cmp.Or(env[secret.Env], env[upper]); value != "" {
		return value, nil
	}
	return "", fmt.Errorf(`no value: set %s%s, add %s to .env, or set file = "PATH" in the block`, variablePrefix,
		secret.Env, upper)
}
