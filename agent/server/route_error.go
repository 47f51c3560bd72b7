package server

import (
	"context"
	"errors"

	"cube/api"
)

// explainRouteError annotates a route error with the route's position in the task file. It also hides the route's owner
// from callers who aren't allowed to see that owner. Other errors are returned unchanged.
func explainRouteError(ctx context.Context, err error, jobs ...*api.Job) error {
	var refusal *api.RouteError
	if !errors.As(err, &refusal) {
		return err
	}
	if refusal.Owner != "" && !api.PermissionsFrom(ctx).Sees(refusal.Owner) {
		refusal = refusal.WithoutOwner()
	}
	job := &api.Job{Name: refusal.Claim.Job}
	for _, j := range jobs {
		if j.Name == job.Name {
			job = j
		}
	}
	return errorInFile(api.CodeOf(err), job, refusal.Field)
}
