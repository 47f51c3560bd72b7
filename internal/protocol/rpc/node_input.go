package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/httpio"
	"cube/internal/model"
)

// Servers don't trust nodes. The server that decodes a node's message limits and sanitizes it, before the message can
// share a batch with those of other nodes.

const (
	// MaxReportStatuses is the maximum number of statuses in a Report.
	MaxReportStatuses = 500
	// MaxNodeBytes is the maximum size of a node's description as JSON.
	MaxNodeBytes = 1 << 20

	maxInventory = 100_000 // instances in a Registration
	// maxNodeValues limits the values in a node's JSON, because three bytes can decode to a large struct.
	maxNodeValues = 5 * maxInventory
	maxNodeError  = 2048 // in bytes
)

// nodeRequest is a request that nodes can make.
type nodeRequest interface {
	// sender returns the ID of the node that the request claims to come from.
	sender() string
	// sanitize repairs what could not be stored, forwarded or displayed. It fails if the request is too large.
	sanitize() error
}

func (r *Registration) sender() string {
	if r.Node == nil {
		return ""
	}
	return r.Node.ID
}

func (r *Registration) sanitize() error {
	if len(r.Inventory) > maxInventory {
		return api.Errorf(api.CodeTooLarge, "the node reports %d instances; the limit is %d", len(r.Inventory),
			maxInventory)
	}
	r.ClusterID = brief.Text(model.SanitizeText(r.ClusterID), api.MaxNameLength)
	model.SanitizeNode(r.Node)
	encoded, err := json.Marshal(r.Node)
	if len(encoded) > MaxNodeBytes {
		return api.Errorf(api.CodeTooLarge,
			"the node's attributes, metadata, devices and volumes total %d bytes; the limit is %d", len(encoded),
			MaxNodeBytes)
	}
	return err
}

func (r *PollRequest) sender() string { return r.Node }

func (r *PollRequest) sanitize() error {
	model.SanitizeLoad(r.Load)
	return nil
}

func (r *Report) sender() string { return r.Node }

func (r *Report) sanitize() error {
	if len(r.Statuses) > MaxReportStatuses {
		return api.Errorf(api.CodeTooLarge, "the report has %d statuses; the limit is %d", len(r.Statuses),
			MaxReportStatuses)
	}
	model.SanitizeLoad(r.Load)
	for i := range r.Statuses {
		r.Statuses[i].Sanitize()
	}
	return nil
}

// The values in these requests are only looked up, and only the node itself sees the result.

func (r *FollowRequest) sender() string  { return r.Node }
func (r *FollowRequest) sanitize() error { return nil }
func (q *ImageQuery) sender() string     { return q.Node }
func (q *ImageQuery) sanitize() error    { return nil }
func (q *SecretQuery) sender() string    { return q.Node }
func (q *SecretQuery) sanitize() error   { return nil }

// nodeJSONCoder is like jsonCoder, but limits the memory that decoding takes.
func nodeJSONCoder[T any]() coder[T] {
	plain := jsonCoder[T]()
	return coder[T]{plain.encode, func(b []byte) (*T, error) {
		if bytes.Count(b, []byte{','}) > maxNodeValues {
			return nil, fmt.Errorf("the message has more than %d values", maxNodeValues)
		}
		return plain.decode(b)
	}}
}

// askNode calls a node and sanitizes its answer, of which it reads at most limit bytes.
func askNode[Out, In any](ctx context.Context, w worker, path string, in *In, limit int64) (*Out, error) {
	out, err := callWithLimit[In, Out](ctx, w.internalClient, path, in, limit)
	model.Sanitize(out)
	return out, err
}

// nodeErrors is a transport that sanitizes a node's error responses, which servers pass on to users.
type nodeErrors struct{ next http.RoundTripper }

func (t nodeErrors) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err != nil || resp.StatusCode < http.StatusMultipleChoices {
		return resp, err
	}
	sent := httpio.ResponseError(resp, "the node")
	resp.Body.Close()
	body, _ := json.Marshal(sanitizeNodeError(sent)) // two strings can always be encoded
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

func sanitizeNodeError(sent error) *api.Error {
	e := api.Error{Code: api.CodeUnavailable, Message: brief.Text(model.SanitizeText(sent.Error()), maxNodeError)}
	// With other codes, a node could sign the user out, or make a server look for another leader.
	switch code := api.CodeOf(sent); code {
	case api.CodeInvalid, api.CodeNotFound, api.CodeAmbiguous, api.CodeConflict, api.CodeTooLarge, api.CodeBusy,
		api.CodeForbidden, api.CodeNotSupported, api.CodeInternal, api.CodeTooOld, api.CodeIncompatible:
		e.Code = code
	}
	return &e
}
