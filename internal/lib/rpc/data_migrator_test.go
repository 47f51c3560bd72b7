package rpc

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"cube/api"
)

// migrator forwards requests from node n2 to a worker.
type migrator struct{ Worker }

func (m migrator) Fetch(ctx context.Context, node string, r FetchRequest) (io.ReadCloser, error) {
	if node != "n2" || r.Allocation != 9 {
		return nil, api.Errorf(api.CodeInternal, "%s requested %+v", node, r)
	}
	return m.EphemeralDisk(ctx, r.Previous, r.Copied)
}

// TestFetchDirectory fetches a directory from a node through a server. An interrupted stream must result in an error.
func TestFetchDirectory(t *testing.T) {
	worker := httptest.NewServer(NewWorkerHandler(&node{}))
	defer worker.Close()
	role, who := api.RoleClient, "n2"
	server := httptest.NewServer(NewMigrationHandler(migrator{NewWorker(redirect{worker.URL})},
		func(context.Context) (api.Role, string) { return role, who }))
	defer server.Close()
	defer http.DefaultTransport.(*http.Transport).CloseIdleConnections()
	fetch := func(node string, previous api.ID, taken bool) (string, error) {
		in, err := NewDataMigrator(redirect{server.URL}).Fetch(t.Context(), node,
			FetchRequest{Allocation: 9, Previous: previous, Copied: taken})
		if err != nil || in == nil {
			return "", err
		}
		defer in.Close()
		b, err := io.ReadAll(in)
		return string(b), err
	}
	if got, err := fetch("n2", 7, false); got != "of 7" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := fetch("n2", 7, true); got != "" || err != nil {
		t.Errorf("taken: %q, %v", got, err)
	}
	if _, err := fetch("n2", 0, false); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("missing directory: %v", err)
	}
	if got, err := fetch("n2", 1, false); err == nil {
		t.Errorf("an interrupted stream succeeded: %q", got)
	}
	if _, err := fetch("n1", 7, false); api.CodeOf(err) != api.CodeForbidden {
		t.Errorf("request for another node: %v", err)
	}
	role, who = api.RoleServer, "s1"
	if got, err := fetch("n2", 7, false); got != "of 7" || err != nil {
		t.Errorf("request of a server: %q, %v", got, err)
	}
}
