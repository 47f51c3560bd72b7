package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/identity"
)

// exchangeTimeout covers a slow runner, an election and a slow provider.
const exchangeTimeout = 2 * time.Minute

// A GitHub Actions job uses these environment variables to ask its runner for an ID token.
const (
	runnerURLVariable   = "ACTIONS_ID_TOKEN_REQUEST_URL"
	runnerTokenVariable = "ACTIONS_ID_TOKEN_REQUEST_TOKEN"
)

// SignsInWith reports whether an environment variable is Cube's own, or contains one of its credentials, as after
// CUBE_TOKEN=$DEPLOY_TOKEN.
func (m *Meta) SignsInWith(name, value string) bool {
	if strings.HasPrefix(name, "CUBE_") || name == runnerURLVariable {
		return true
	}
	credentials := []string{m.Getenv("CUBE_TOKEN"), m.Getenv("CUBE_ID_TOKEN"), m.Getenv(runnerTokenVariable)}
	if path := m.Getenv("CUBE_TOKEN_FILE"); path != "" && identity.ContainsToken(value) {
		if !IsFile(path) {
			return true // A pipe can only be read once, so any token may be the one.
		}
		inFile, _ := m.environmentToken() // If this fails, so does signing in.
		credentials = append(credentials, inFile.Secret)
	}
	return slices.ContainsFunc(credentials, func(credential string) bool {
		credential = strings.TrimSpace(credential)
		return credential != "" && strings.Contains(value, credential)
	})
}

// connectAsPipeline exchanges the pipeline's ID token for a token, which is never written to disk.
func (m *Meta) connectAsPipeline(address string) (api.Cluster, error) {
	root := m.Getenv("CUBE_ROOT")
	if !identity.IsPin(root) {
		return nil, errors.New("the server must be verified before it gets an ID token: set CUBE_ROOT to " + WhichRoot)
	}
	if m.pipelineToken.Load() == nil {
		token, err := m.exchangeIDToken(address, root)
		if err != nil {
			return nil, err
		}
		m.pipelineToken.Store(token)
	}
	return rest.NewTokenClient(address, rest.Credential{Secret: m.pipelineToken.Load().Secret, Pin: root})
}

func (m *Meta) exchangeIDToken(address, root string) (*api.IssuedToken, error) {
	client, err := rest.NewTokenClient(address, rest.Credential{Pin: root})
	if err != nil {
		return nil, err
	}
	ctx, stop := m.Interrupt(m.Context)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	r := api.IDTokenExchange{IDToken: strings.TrimSpace(m.Getenv("CUBE_ID_TOKEN"))}
	if r.IDToken == "" {
		r.IDToken, err = m.gitHubIDToken(ctx)
		if err != nil {
			return nil, fmt.Errorf("failed to get an ID token for CUBE_AUDIENCE: %w", err)
		}
	}
	return Write(ctx, &Session{Meta: m}, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
		return client.ExchangeIDToken(ctx, r, w)
	})
}

// gitHubIDToken gets an ID token from the GitHub Actions runner. The audience comes from the pipeline, not from the
// server. A server that chose the audience could get a token for another cluster or for a cloud provider.
func (m *Meta) gitHubIDToken(ctx context.Context) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, m.Getenv(runnerURLVariable), nil)
	if err != nil || r.URL.Host == "" {
		return "", errors.New("on GitHub, add the permission 'id-token: write'. Elsewhere, set CUBE_ID_TOKEN")
	}
	query := r.URL.Query()
	query.Set("audience", m.Getenv("CUBE_AUDIENCE"))
	r.URL.RawQuery = query.Encode()
	r.Header.Set("Authorization", "Bearer "+m.Getenv(runnerTokenVariable))
	response, err := (&http.Client{CheckRedirect: httpio.NoRedirects}).Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var answer struct{ Value string }
	body := io.LimitReader(response.Body, httpio.MaxJSONBody)
	err = json.NewDecoder(body).Decode(&answer)
	if err != nil || answer.Value == "" {
		return "", fmt.Errorf("the runner answered %s without a token", response.Status)
	}
	return answer.Value, nil
}

// WhichRoot completes a message that asks for the cluster's root.
const WhichRoot = "the Root that 'cube operator trust status' shows to an administrator"
