package wording

import (
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestOneTaskDoesNotExplainAnother(t *testing.T) {
	var m model.TimelineEntry
	m.Type = model.EventUnplaced
	m.Detail = reason.Join(reason.NotPlaced.New("db", 1, 1),
		reason.About.New(reason.FromText("web"), reason.FromText("waiting for db")))
	if what, why := describe(&m, nil); what != "db: 1 of 1 instance not placed; web: waiting for db" || why != "" {
		t.Errorf("got %q because of %q", what, why)
	}
	missing := api.FilterCount{FilterResult: api.FilterResult{Filter: api.Filter{Kind: api.FilterDistinctHosts}}}
	m.Detail = reason.Join(m.Detail, missing.Reason())
	want := "db: 1 of 1 instance not placed: " + Reason(missing.Reason()) + "; web: waiting for db"
	if what, _ := describe(&m, nil); what != want {
		t.Errorf("got %q, want %q", what, want)
	}
}

func TestOnlyAFailedDeploymentIsMarked(t *testing.T) {
	for _, change := range []model.DeploymentChange{model.DeploymentSucceeded, model.DeploymentFailedNow} {
		e := model.Event{Type: model.EventDeployment, Detail: reason.Deployment.New(2, string(change))}
		m := e.TimelineEntry()
		if got := deploymentFailed(&m); got != (change == model.DeploymentFailedNow) {
			t.Errorf("%s: got %v", change, got)
		}
	}
}
