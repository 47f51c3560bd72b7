package docker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/config"
	"github.com/docker/docker/api/types/registry"
)

// hubKey is the key under which `docker login` stores Docker Hub credentials.
const hubKey = "https://index.docker.io/v1/"

// registryAuth returns the credentials for the image's registry, encoded for the engine. It looks for them in the same
// places as `docker pull`: in the Docker CLI's configuration ($DOCKER_CONFIG or ~/.docker), or through the credential
// helper named there. It returns "" if no credentials are found, which is fine for public images.
func registryAuth(ctx context.Context, named reference.Named) (string, error) {
	host := reference.Domain(named)
	if host == "docker.io" {
		host = hubKey
	}
	type result struct {
		auth registry.AuthConfig
		err  error
	}
	found := make(chan result, 1)
	// The library doesn't accept a context, and a credential helper can block indefinitely, such as on a passphrase
	// prompt.
	go func() {
		auth, err := findCredentials(host)
		found <- result{auth, err}
	}()
	select {
	case <-ctx.Done():
		return "", fmt.Errorf("failed to read credentials for %s: %w", host, context.Cause(ctx))
	case r := <-found:
		if r.err != nil || r.auth == (registry.AuthConfig{}) {
			return "", r.err
		}
		return registry.EncodeAuthConfig(r.auth)
	}
}

func findCredentials(host string) (registry.AuthConfig, error) {
	dir := os.Getenv("DOCKER_CONFIG")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			// Service accounts may not have a home directory, in which case there are no credentials to load.
			return registry.AuthConfig{}, nil
		}
		dir = filepath.Join(home, ".docker")
	}
	c, err := config.Load(dir)
	if err != nil {
		return registry.AuthConfig{}, fmt.Errorf("failed to read Docker credentials: %w", err)
	}
	auth, err := c.GetAuthConfig(host)
	if err != nil {
		return registry.AuthConfig{}, fmt.Errorf("failed to read credentials for %s: %w", host, err)
	}
	return registry.AuthConfig{Username: auth.Username, Password: auth.Password, Auth: auth.Auth,
		ServerAddress: auth.ServerAddress, IdentityToken: auth.IdentityToken, RegistryToken: auth.RegistryToken}, nil
}
