package rpc

import (
	"context"

	"cube/api"
)

// dispatcher implements api.Dispatcher over a session.
type dispatcher struct{ call CallFunc }

func (d dispatcher) Register(ctx context.Context, r *api.Registration) (*api.RegistrationAnswer, error) {
	return registerMethod().call(ctx, d.call, r)
}

func (d dispatcher) Poll(ctx context.Context, r *api.PollRequest) (*api.PollAnswer, error) {
	return pollMethod().call(ctx, d.call, r)
}

func (d dispatcher) Follow(ctx context.Context, r *api.FollowRequest) (*api.RoutingUpdate, error) {
	return followMethod().call(ctx, d.call, r)
}

func (d dispatcher) Report(ctx context.Context, r *api.Report) (*api.ReportAnswer, error) {
	return reportMethod().call(ctx, d.call, r)
}

func (d dispatcher) NeededImages(ctx context.Context, q *api.ImageQuery) (*api.ImageAnswer, error) {
	return imagesMethod().call(ctx, d.call, q)
}

func (d dispatcher) AllocationSecrets(ctx context.Context, q *api.SecretQuery) (*api.SecretAnswer, error) {
	return secretsMethod().call(ctx, d.call, q)
}

// NewDispatcher returns a client for the server at the other end of a session.
func NewDispatcher(call CallFunc) api.Dispatcher { return dispatcher{call} }
