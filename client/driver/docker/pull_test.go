package docker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/pkg/jsonmessage"

	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// login makes the driver use a Docker configuration with the given credentials.
func login(t *testing.T, config string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DOCKER_CONFIG", dir)
}

func TestProgress(t *testing.T) {
	l := layers{}
	for _, c := range []struct {
		status, id     string
		current, total int64
		want           string
	}{
		{"Pulling from library/redis", "7", 0, 0, ""},
		{"Pulling fs layer", "a", 0, 0, ""},
		{"Downloading", "a", 6 * mib, 30 * mib, "pulling redis:7: 6 of 30 MiB"},
		{"Downloading", "b", 5 * mib, 10 * mib, "pulling redis:7: 11 of 40 MiB"},
		{"Download complete", "b", 0, 0, "pulling redis:7: 16 of 40 MiB"},
		{"Extracting", "b", 1 * mib, 10 * mib, "pulling redis:7: 16 of 40 MiB"},
		{"Downloading", "a", 30 * mib, 30 * mib, "pulling redis:7: 40 of 40 MiB, 1 unpacked"},
	} {
		m := &jsonmessage.JSONMessage{Status: c.status, ID: c.id}
		if c.total > 0 {
			m.Progress = &jsonmessage.JSONProgress{Current: c.current, Total: c.total}
		}
		if got := l.add("redis:7", m); got != c.want {
			t.Errorf("after %s of %s: %q, want %q", c.status, c.id, got, c.want)
		}
	}
}

// TestPullError checks which registry responses fail a deployment immediately. All other errors are retryable.
func TestPullError(t *testing.T) {
	for text, want := range map[string]model.Failure{
		"manifest for redis:99 not found: manifest unknown: manifest unknown":                 model.FailureImage,
		"pull access denied for web, repository does not exist or may require 'docker login'": model.FailureImageDenied,
		`Head "https://ghcr.io/v2/a/web/manifests/1": denied`:                                 model.FailureImageDenied,
		"denied: requested access to the resource is denied":                                  model.FailureImageDenied,
		"unexpected status from HEAD request to https://r.example/v2/web: 403 Forbidden":      model.FailureImageDenied,
		"toomanyrequests: You have reached your unauthenticated pull rate limit":              model.FailureStart,
		`Get "https://r.example/v2/": dial tcp: lookup r.example: no such host`:               model.FailureStart,
		`Get "https://r.example/v2/": net/http: TLS handshake timeout`:                        model.FailureStart,
		"received unexpected HTTP status: 502 Bad Gateway":                                    model.FailureStart,
		`error parsing HTTP 404 response body: invalid character 'p': "404 page not found"`:   model.FailureStart,
		"failed to register layer: open /var/lib/docker/overlay2: permission denied":          model.FailureStart,
	} {
		var failed *driver.StartError
		if err := pullError("web:1", errors.New(text), text); !errors.As(err, &failed) || failed.Failure != want ||
			failed.Permanent != want.OfImage() {
			t.Errorf("%s: %+v, want failure %d", text, failed, want)
		}
	}
}

// Docker Hub also denies an image that doesn't exist, so the message must claim neither.
func TestDeniedPullSaysWhereToLogIn(t *testing.T) {
	const text = "pull access denied, repository does not exist or may require 'docker login'"
	for image, command := range map[string]string{"acme/web:1": "docker login",
		"r.example:5000/web:1": "docker login r.example:5000"} {
		err := withLoginHint(&driver.Config{NodeName: "m2"}, image, pullError(image, errors.New(text), text))
		failed, _ := errors.AsType[*driver.StartError](err)
		want := "if the name is right, run '" + command + "' on m2 as the agent's user"
		if got := wording.Reason(failed.LogIn); got != want || strings.Contains(err.Error(), "not found") {
			t.Errorf("got %q with advice %q, want advice %q", err, got, want)
		}
	}
}

func TestCredentials(t *testing.T) {
	helpers := t.TempDir()
	script := "#!/bin/sh\nread host\ncase $host in\nhelped.example) echo '{\"Username\": \"bob\", \"Secret\": " +
		"\"pw\"}';;\n" +
		"token.example) echo '{\"Username\": \"<token>\", \"Secret\": \"t0k\"}';;\n*) echo 'credentials not found " +
		"in native keychain'; exit 1;;\nesac\n"
	if err := os.WriteFile(filepath.Join(helpers, "docker-credential-test"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", helpers+":"+os.Getenv("PATH"))
	login(t, `{
		"auths": {
			"https://index.docker.io/v1/": {"auth": "YW5uOnB3"},
			"plain.example:5000": {"auth": "YW5uOnB3"},
			"https://scheme.example": {"auth": "YW5uOnB3"},
			"https://path.example/v1/": {"auth": "YW5uOnB3"},
			"slash.example/": {"auth": "YW5uOnB3"},
			"identity.example": {"auth": "YW5uOg==", "identitytoken": "t0k"}
		},
		"credHelpers": {
			"helped.example": "test", "token.example": "test", "unknown.example": "test", "broken.example": "no-such-helper"
		}
	}`)
	for name, want := range map[string]registry.AuthConfig{
		"redis:7":                     {Username: "ann", Password: "pw", ServerAddress: "https://index.docker.io/v1/"},
		"plain.example:5000/shop/web": {Username: "ann", Password: "pw", ServerAddress: "plain.example:5000"},
		"scheme.example/shop/web":     {Username: "ann", Password: "pw", ServerAddress: "https://scheme.example"},
		"path.example/shop/web":       {Username: "ann", Password: "pw", ServerAddress: "https://path.example/v1/"},
		"slash.example/shop/web":      {Username: "ann", Password: "pw", ServerAddress: "slash.example/"},
		"identity.example/shop/web":   {Username: "ann", IdentityToken: "t0k", ServerAddress: "identity.example"},
		"helped.example/shop/web":     {Username: "bob", Password: "pw", ServerAddress: "helped.example"},
		"token.example/shop/web":      {IdentityToken: "t0k", ServerAddress: "token.example"},
		"unknown.example/shop/web":    {},
		"other.example/shop/web":      {},
	} {
		named, err := reference.ParseNormalizedNamed(name)
		if err != nil {
			t.Fatal(err)
		}
		text, err := registryAuth(context.Background(), named)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := registry.AuthConfig{}
		if text != "" {
			decoded, err := registry.DecodeAuthConfig(text)
			if err != nil {
				t.Fatal(err)
			}
			got = *decoded
		}
		if got != want {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
	broken, err := reference.ParseNormalizedNamed("broken.example/x")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := registryAuth(context.Background(), broken); err == nil {
		t.Error("a missing credential helper is not an error")
	}
	login(t, `{"auths": {"bad.example": {"auth": "%%%"}}}`)
	if _, err := registryAuth(context.Background(), broken); err == nil {
		t.Error("unreadable credentials are not an error")
	}
}

func TestCredentialHelperThatHangs(t *testing.T) {
	helpers := t.TempDir()
	script := "#!/bin/sh\nread host\nread never <" + filepath.Join(helpers, "pipe") + "\n"
	if err := os.WriteFile(filepath.Join(helpers, "docker-credential-test"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(filepath.Join(helpers, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // allow the helper to exit
		if pipe, err := os.OpenFile(filepath.Join(helpers, "pipe"), os.O_RDWR, 0); err == nil {
			pipe.Write([]byte("\n"))
			pipe.Close()
		}
	})
	t.Setenv("PATH", helpers+":"+os.Getenv("PATH"))
	login(t, `{"credsStore": "test"}`)
	named, err := reference.ParseNormalizedNamed("slow.example/x")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if _, err := registryAuth(ctx, named); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("with a helper that hangs, registryAuth returns %v", err)
	}
}
