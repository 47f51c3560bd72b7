package rpc

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// MaxReportRefusals is the maximum number of refusals in a RefusalReport.
const MaxReportRefusals = 128

// RefusalReport lists what a node's instances have failed to reach since the node's previous report.
type RefusalReport struct {
	Node     string
	Refusals []model.Refusal
}

// RefusalAnswer is the response to a RefusalReport.
type RefusalAnswer struct {
	Spacing time.Duration // how long the node should wait before its next report
}

func (r *RefusalReport) sender() string { return r.Node }

func (r *RefusalReport) sanitize() error {
	if len(r.Refusals) > MaxReportRefusals {
		return api.Errorf(api.CodeTooLarge, "the report has %d refusals; the limit is %d", len(r.Refusals),
			MaxReportRefusals)
	}
	r.Refusals = slices.DeleteFunc(r.Refusals, func(f model.Refusal) bool {
		if !f.Valid() || f.Count == 0 || f.Age < 0 {
			return true
		}
		return api.CheckQualifiedName(f.Caller.Job) != nil || api.CheckName(f.Caller.Task) != nil
	})
	return nil
}

var (
	methodReportRefusals = method[RefusalReport, RefusalAnswer]{
		"report-refusals", nodeJSONCoder[RefusalReport](), jsonCoder[RefusalAnswer]()}
	methodDeliverRefusals = newJSONMethod[RefusalReport, struct{}]("deliver-refusals")
)

func (d dispatcher) ReportRefusals(ctx context.Context, r *RefusalReport) (*RefusalAnswer, error) {
	return methodReportRefusals.call(ctx, d.call, r)
}

func (p peer) DeliverRefusals(ctx context.Context, r *RefusalReport) (*struct{}, error) {
	return methodDeliverRefusals.call(ctx, p.call, r)
}
