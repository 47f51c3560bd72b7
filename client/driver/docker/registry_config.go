package docker

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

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
	url           url.URL
	name          string
	login         registry.AuthConfig
	authorization string
}

// registryVolumes returns the VOLUMEs of a pinned image for this machine's architecture.
func registryVolumes(ctx context.Context, image string, logIn bool) ([]string, error) {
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
	return api.ImageVolumePaths(config.Config.Volumes), nil
}

func openRepository(ctx context.Context, image string, logIn bool) (*repository, error) {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return nil, err
	}
	r := &repository{url: url.URL{Scheme: "https", Host: reference.Domain(named)}, name: reference.Path(named)}
	switch host := r.url.Hostname(); {
	case host == "docker.io":
		r.url.Host = "registry-1.docker.io"
	case host == "localhost", net.ParseIP(host).IsLoopback():
		r.url.Scheme = "http"
	}
	if logIn {
		auth, _ := registryAuth(ctx, named) // As with pulls, fall back to anonymous access on error.
		if login, err := registry.DecodeAuthConfig(auth); err == nil {
			r.login = *login
		}
	}
	return r, nil
}

// read decodes a manifest or a blob, which must match its digest.
func (r *repository) read(ctx context.Context, kind, digest string, into any) error {
	if err := api.CheckDigest(digest); err != nil {
		return err
	}
	address := r.url.JoinPath("v2", r.name, kind, digest).String()
	body, challenge, err := r.get(ctx, address)
	if challenge != "" && r.authorization == "" {
		if err := r.authorize(ctx, challenge); err != nil {
			return err
		}
		body, _, err = r.get(ctx, address)
	}
	if err != nil {
		return err
	}
	if fmt.Sprintf("sha256:%x", sha256.Sum256(body)) != digest {
		return fmt.Errorf("registry %s did not send %s", r.url.Host, api.ShortImage(digest))
	}
	return json.Unmarshal(body, into)
}

var challengeField = regexp.MustCompile(`(\w+)="([^"]*)"`)

// authorize answers a WWW-Authenticate header.
func (r *repository) authorize(ctx context.Context, challenge string) error {
	if r.login.Username != "" {
		r.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(r.login.Username+":"+r.login.Password))
	}
	if !strings.HasPrefix(strings.ToLower(challenge), "bearer ") {
		return nil
	}
	fields := map[string]string{}
	for _, m := range challengeField.FindAllStringSubmatch(challenge, -1) {
		fields[m[1]] = m[2]
	}
	realm, err := url.Parse(fields["realm"])
	if err != nil {
		return err
	}
	realm.RawQuery = url.Values{"service": {fields["service"]}, "scope": {"repository:" + r.name + ":pull"}}.Encode()
	body, _, err := r.get(ctx, realm.String())
	if err != nil {
		return err
	}
	var answer struct {
		Token       string
		AccessToken string `json:"access_token"`
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return err
	}
	r.authorization = "Bearer " + cmp.Or(answer.Token, answer.AccessToken)
	return nil
}

// get returns a response's body. If the registry itself wants a login, it also returns the challenge.
func (r *repository) get(ctx context.Context, address string) (body []byte, challenge string, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, "", err
	}
	request.Header.Set("Accept", manifestTypes)
	if r.authorization != "" {
		request.Header.Set("Authorization", r.authorization)
	}
	response, err := (&http.Client{Transport: r}).Do(request)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusUnauthorized && response.Request.URL.Host == r.url.Host {
		challenge = response.Header.Get("WWW-Authenticate")
	}
	body, err = io.ReadAll(io.LimitReader(response.Body, maxDocument))
	return body, challenge, err
}

// RoundTrip keeps a registry from sending the agent to a service without TLS, such as the cloud's metadata service.
func (r *repository) RoundTrip(request *http.Request) (*http.Response, error) {
	own := request.URL.Scheme == r.url.Scheme && request.URL.Host == r.url.Host
	if !own && request.URL.Scheme != "https" {
		return nil, errors.New("the registry refers to an address without TLS")
	}
	return http.DefaultTransport.RoundTrip(request)
}
