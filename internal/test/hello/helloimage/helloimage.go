// Package helloimage builds the hello program and imports it into the Docker engine as an image, without requiring a
// registry. The image is used by tests, examples and the quickstart.
//
// It calls the engine's HTTP API directly, because only the docker driver may import the Docker SDK.
package helloimage

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Tag is the image name. The image is not published to any registry.
const Tag = "cube/hello:1"

// digestLabel is the image label that holds the binary's SHA-256 digest. It is used to check whether the image is up to
// date.
const digestLabel = "cube.hello.sha256"

// program is the import path of the hello program.
const program = "cube/internal/test/hello"

// Ensure makes sure that the engine has an up-to-date hello image and returns the image name, Tag. It must be called
// from within the module directory tree and is safe to call from multiple processes concurrently.
func Ensure(ctx context.Context) (string, error) { return Tag, EnsureTag(ctx, Tag) }

// EnsureTag is like Ensure, but uses the given image tag.
func EnsureTag(ctx context.Context, tag string) error {
	dir, err := os.MkdirTemp("", "cube-hello-")
	if err != nil {
		return fmt.Errorf("failed to create the build directory: %w", err)
	}
	defer os.RemoveAll(dir)
	path, err := Binary(ctx, dir)
	if err != nil {
		return err
	}
	// Test packages run in parallel. Without the lock, each would import its own image, and only the last image would
	// keep the tag.
	unlock, err := lock(filepath.Join(os.TempDir(), "cube-hello-image.lock"))
	if err != nil {
		return err
	}
	defer unlock()
	return Import(ctx, os.Getenv("DOCKER_HOST"), tag, path)
}

// Binary builds the program as a static binary in dir and returns its path.
func Binary(ctx context.Context, dir string) (string, error) {
	path := filepath.Join(dir, "hello")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags=-s -w", "-o", path, program)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("failed to build %s: %w: %s", program, err, bytes.TrimSpace(out))
	}
	return path, nil
}

func lock(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o666)
	if err != nil {
		return nil, fmt.Errorf("failed to open the lock file: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		f.Close()
		return nil, fmt.Errorf("failed to lock %s: %w", path, err)
	}
	return func() { f.Close() }, nil
}

// Import makes an image of a program that Binary has built. The host is given as in DOCKER_HOST, and "" is the default.
func Import(ctx context.Context, host, tag, binary string) error {
	content, err := os.ReadFile(binary)
	if err != nil {
		return fmt.Errorf("failed to read the built binary: %w", err)
	}
	e, err := dial(host)
	if err != nil {
		return err
	}
	defer e.client.CloseIdleConnections()
	sum := sha256.Sum256(content)
	digest := hex.EncodeToString(sum[:])
	if have, err := e.label(ctx, tag); err != nil || have == digest {
		return err
	}
	layer, err := layer(content)
	if err != nil {
		return err
	}
	repository, version, ok := strings.Cut(tag, ":")
	if !ok {
		version = "latest"
	}
	query := url.Values{"fromSrc": {"-"}, "repo": {repository}, "tag": {version}, "changes": {
		`ENTRYPOINT ["/hello"]`, "EXPOSE 8080", "LABEL " + digestLabel + "=" + digest,
	}}
	data, err := e.do(ctx, http.MethodPost, "/images/create?"+query.Encode(), layer)
	if err != nil {
		return fmt.Errorf("failed to import the image %s: %w", tag, err)
	}
	// The engine responds with 200 before importing the image, so errors are reported in the response body.
	for d := json.NewDecoder(bytes.NewReader(data)); ; {
		var line struct{ Error string }
		if err := d.Decode(&line); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("failed to read the import result for %s: %w", tag, err)
		}
		if line.Error != "" {
			return fmt.Errorf("failed to import the image %s: %s", tag, line.Error)
		}
	}
}

// layer returns the image's file system, which contains only the binary and /tmp.
func layer(content []byte) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	err := errors.Join(
		w.WriteHeader(&tar.Header{Name: "tmp/", Typeflag: tar.TypeDir, Mode: 0o1777}),
		w.WriteHeader(&tar.Header{Name: "hello", Typeflag: tar.TypeReg, Mode: 0o755, Size: int64(len(content))}),
	)
	if err == nil {
		_, err = w.Write(content)
	}
	err = errors.Join(err, w.Close())
	if err != nil {
		return nil, fmt.Errorf("failed to pack the image: %w", err)
	}
	return b.Bytes(), nil
}

// engine is a client for the Docker engine's HTTP API. It uses the engine's default API version.
type engine struct {
	client *http.Client
	host   string
}

// dial connects to an engine. TLS is not supported.
func dial(host string) (*engine, error) {
	if host == "" {
		host = "unix:///var/run/docker.sock"
	}
	scheme, address, _ := strings.Cut(host, "://")
	if scheme != "unix" && scheme != "tcp" {
		return nil, fmt.Errorf("cannot use DOCKER_HOST %q: it must start with unix:// or tcp://", host)
	}
	dialer := &net.Dialer{Timeout: 5 * time.Second}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, scheme, address)
	}}
	return &engine{client: &http.Client{Transport: transport, Timeout: time.Minute}, host: host}, nil
}

// errNotFound is returned for a 404 response.
var errNotFound = errors.New("not found")

func (e *engine) do(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := e.client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("no Docker engine at %s. Install docker.io and start dockerd: %w", e.host, err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("failed to read the response from the Docker engine: %w", err)
	case response.StatusCode == http.StatusNotFound:
		return nil, errNotFound
	case response.StatusCode >= http.StatusBadRequest:
		return nil, fmt.Errorf("the Docker engine returned %s: %s", response.Status, bytes.TrimSpace(data))
	}
	return data, nil
}

// label returns the binary digest recorded in the given image, or "" if the image does not exist.
func (e *engine) label(ctx context.Context, tag string) (string, error) {
	data, err := e.do(ctx, http.MethodGet, "/images/"+tag+"/json", nil)
	if errors.Is(err, errNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var image struct {
		Config struct{ Labels map[string]string }
	}
	if err := json.Unmarshal(data, &image); err != nil {
		return "", fmt.Errorf("failed to inspect image %s: %w", tag, err)
	}
	return image.Config.Labels[digestLabel], nil
}
