package wording

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// TestProblems covers the problems that in-memory clusters can't produce. The others are tested in
// internal/test/cubetest.
func TestProblems(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	instances := func(failure model.Failure, message api.Reason) *FailingInstances {
		return &FailingInstances{Count: 1, Desired: 3, Node: "n1", Status: model.AllocationStatus{Message: message},
			Row: model.AllocationRow{Job: "web", Task: "web", Slot: 2, Failure: failure}}
	}
	certificate := func(notAfter time.Time) api.Problem {
		p, _ := CertificateProblem("a.example",
			&api.CertificateStatus{Code: reason.HostUnknown.Code(), Message: "no DNS",
				NotAfter: notAfter}, now)
		return p
	}
	for want, p := range map[string]api.Problem{
		"error|1 of 3 instances cannot pull the image|Instance web[2] on n1 cannot start: not found.|Check the name " +
			"and tag of the image ngnix:1.": FailureProblem(
			instances(model.FailureImage, reason.Driver.New("not found")), &api.Task{Image: "ngnix:1"}),
		"warning|1 of 3 instances unhealthy|Instance web[2] on n1 is failing its health check: check http: " +
			"status 500.|": UnhealthyProblem(
			instances(model.FailureNone, reason.Check.New("http", "status 500")), &api.Task{}),
		"warning|1 of 3 instances unhealthy|Instance web[2] on n1 is failing its health check.|If the check only " +
			"passes on a primary": UnhealthyProblem(instances(model.FailureNone, ""),
			&api.Task{Count: 2, Ports: []api.Port{{OnUnhealthy: api.PortClose}}}),
		"error|1 of 3 instances cannot start|Instance web[2] on n1 is not running: the node is trying again. For " +
			"the last error": FailureProblem(
			instances(model.FailureStart, reason.Progress.New("pulling")), &api.Task{}),
		"warning|Update to version 2 is paused|It was paused by anna.|To continue, run 'cube deployment " +
			"resume web'.": DeploymentProblem(
			&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentPaused, By: "anna"}),
		"error|No certificate|HTTPS doesn't work: no DNS.":                  certificate(time.Time{}),
		"error|Certificate has expired|":                                    certificate(now.AddDate(0, 0, -1)),
		"warning|Certificate needs attention|HTTPS works until 2026-03-02:": certificate(now.AddDate(0, 0, 1)),
	} {
		got := strings.Join([]string{string(p.Severity), p.Summary, p.Reason, p.Hint}, "|")
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAMovingVolumeOnlyNeedsPatience(t *testing.T) {
	var moving api.FilterFailure
	moving.Kind = api.FilterVolume
	moving.Name = "data"
	moving.Seen = reason.VolumeMoving.New("data")
	got := whatWouldFit(&api.NodeDiagnosis{Name: "n1", Failures: []api.FilterFailure{moving}})
	if !strings.Contains(got, "Wait until the move has finished") {
		t.Errorf("got %q", got)
	}
}
