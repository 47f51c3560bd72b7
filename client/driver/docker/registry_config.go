package docker

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/registry/remote/auth"

	"cube/api"
)

const (
	// configTimeout leaves a submission the time for a pull.
	configTimeout = 4 * time.Second
	// maxDocument is the size up to which registries must accept a manifest.
	maxDocument   = 4 << 20
	manifestTypes = v1.MediaTypeImageIndex + "," + v1.MediaTypeImageManifest +
		",application/vnd.docker.distribution.manifest.list.v2+json" +
		",application/vnd.docker.distribution.manifest.v2+json"
)

// repository reads from a registry, because the engine only shows an image's configuration after pulling all its
// layers. It knows nothing of the engine's mirrors, proxies and certificates, so callers must expect it to fail.
type repository struct {
	url    url.URL
	name   string
	client auth.Client
}

// registryFacts reads the configuration of a pinned image for this machine's architecture.
func registryFacts(ctx context.Context, image string, logIn bool) (*api.ImageFacts, error) {
	ctx, cancel := context.WithTimeout(ctx, configTimeout)
	defer cancel()
	r, err := openRepository(ctx, image, logIn)
	if err != nil {
		return nil, err
	}
	var manifest struct {
		Manifests []v1.Descriptor
		Config    v1.Descriptor
	}
	_, digest := api.SplitPin(image)
	if err := r.read(ctx, "manifests", digest, &manifest); err != nil {
		return nil, err
	}
	own := slices.IndexFunc(manifest.Manifests, func(m v1.Descriptor) bool {
		return m.Platform != nil && m.Platform.OS == "linux" && m.Platform.Architecture == runtime.GOARCH
	})
	if own >= 0 {
		if err := r.read(ctx, "manifests", manifest.Manifests[own].Digest.String(), &manifest); err != nil {
			return nil, err
		}
	}
	var config v1.Image
	if err := r.read(ctx, "blobs", manifest.Config.Digest.String(), &config); err != nil {
		return nil, err
	}
	return api.FactsOfImage(config.Config.Volumes, config.Config.ExposedPorts, config.Config.Env), nil
}

func openRepository(ctx context.Context, image string, logIn bool) (*repository, error) {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return nil, err
	}
	r := &repository{url: url.URL{Scheme: "https", Host: reference.Domain(named)}, name: reference.Path(named)}
	host := r.url.Hostname()
	switch {
	case host == "docker.io":
		r.url.Host = "registry-1.docker.io"
	case host == "localhost", net.ParseIP(host).IsLoopback():
		r.url.Scheme = "http"
	}
	r.client = auth.Client{Client: &http.Client{Transport: r}, Cache: auth.NewCache()}
	if logIn {
		encoded, _ := registryAuth(ctx, named) // As with pulls, fall back to anonymous access on error.
		if login, err := registry.DecodeAuthConfig(encoded); err == nil {
			r.client.Credential = auth.StaticCredential(r.url.Host, auth.Credential{Username: login.Username,
				Password: login.Password, RefreshToken: login.IdentityToken, AccessToken: login.RegistryToken})
		}
	}
	return r, nil
}

// read decodes a manifest or a blob, which must match its digest.
func (r *repository) read(ctx context.Context, kind, digest string, into any) error {
	if err := api.CheckDigest(digest); err != nil {
		return err
	}
	body, err := r.get(ctx, r.url.JoinPath("v2", r.name, kind, digest).String())
	if err != nil {
		return err
	}
	if fmt.Sprintf("sha256:%x", sha256.Sum256(body)) != digest {
		return fmt.Errorf("registry %s did not send %s", r.url.Host, api.ShortImage(digest))
	}
	return json.Unmarshal(body, into)
}

func (r *repository) get(ctx context.Context, address string) ([]byte, error) {
	ctx = auth.WithScopes(ctx, auth.ScopeRepository(r.name, auth.ActionPull))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", manifestTypes)
	response, err := r.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(io.LimitReader(response.Body, maxDocument))
}

// RoundTrip keeps a registry from sending the agent to a service without TLS, such as the cloud's metadata service.
func (r *repository) RoundTrip(request *http.Request) (*http.Response, error) {
	own := request.URL.Scheme == r.url.Scheme && request.URL.Host == r.url.Host
	if !own && request.URL.Scheme != "https" {
		return nil, errors.New("the registry refers to an address without TLS")
	}
	return http.DefaultTransport.RoundTrip(request)
}
