package rpc

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	// RouteReportInterval is how often an edge repeats its report while any route fails.
	RouteReportInterval = 5 * time.Second
	// MaxFailingRoutes is the maximum number of routes in a RouteReport.
	MaxFailingRoutes = 512
	// MaxRequestSamples is the maximum number of samples that an edge has of a service.
	MaxRequestSamples = 1024

	pathRequestSamples = "/v1/worker/request-samples"
	maxSampleBytes     = 160 // in JSON
)

// RouteKey names a service's route, or the port that it exposes.
type RouteKey struct {
	Service string
	Pattern string `json:",omitempty"` // see api.Route.Pattern
	Exposed string `json:",omitempty"` // the port's label
}

// FailingRoute is a route that keeps failing at one edge.
type FailingRoute struct {
	RouteKey
	Cause   api.RequestOutcome
	Percent int
	Age     time.Duration // of the latest failure
}

// RouteReport lists all routes that fail at an edge. It replaces the edge's previous report.
type RouteReport struct {
	Node    string
	Failing []FailingRoute
}

func (r *RouteReport) sender() string { return r.Node }

func (r *RouteReport) sanitize() error {
	if len(r.Failing) > MaxFailingRoutes {
		return api.Errorf(api.CodeTooLarge, "the report has %d routes; the limit is %d", len(r.Failing),
			MaxFailingRoutes)
	}
	r.Failing = slices.DeleteFunc(r.Failing, func(f FailingRoute) bool {
		return !f.Cause.Failed() || f.Percent < 0 || f.Percent > 100 || f.Age < 0
	})
	return nil
}

var (
	methodReportRoutes = method[RouteReport, struct{}]{
		"report-routes", nodeJSONCoder[RouteReport](), jsonCoder[struct{}]()}
	methodDeliverRoutes = newJSONMethod[RouteReport, struct{}]("deliver-routes")
)

func (d dispatcher) ReportRoutes(ctx context.Context, r *RouteReport) (*struct{}, error) {
	return methodReportRoutes.call(ctx, d.call, r)
}

func (p peer) DeliverRoutes(ctx context.Context, r *RouteReport) (*struct{}, error) {
	return methodDeliverRoutes.call(ctx, p.call, r)
}

func (w worker) RequestSamples(ctx context.Context, service string) ([]model.RequestSample, error) {
	// An array bounds the memory; see AccessLog.
	sent, err := askNode[[MaxRequestSamples]model.RequestSample](ctx, w, pathRequestSamples, &service,
		MaxRequestSamples*maxSampleBytes)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(sent[:], func(s model.RequestSample) bool { return s.Version == 0 || s.Age < 0 }), nil
}
