package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"cube/api"
	"cube/api/attach"
)

func (e *echo) ListCertificates(_ context.Context, q api.Query) ([]*api.Certificate, api.ReadMeta, error) {
	return []*api.Certificate{{Name: "shop"}}, e.meta(q), e.err
}

func (e *echo) SetCertificate(_ context.Context, name string, r api.CertificateRequest,
	w api.WriteMeta) (*api.Certificate, error) {
	e.sent, e.write = r, w
	return &api.Certificate{Name: name}, e.err
}

func (e *echo) DeleteCertificate(_ context.Context, name string, w api.WriteMeta) error {
	e.sent, e.write = name, w
	return e.err
}

func (e *echo) RenewCertificate(_ context.Context, host string, w api.WriteMeta) error {
	e.sent, e.write = host, w
	return e.err
}

func (e *echo) SetEdgePermission(_ context.Context, id string, r api.EdgePermission,
	w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id}}, e.err
}

func (e *echo) RenameNode(_ context.Context, id string, r api.NodeRename, w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id}}, e.err
}

// Exec runs a command that prints the request, copies its input and exits with code 7.
func (e *echo) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if e.err != nil {
		return nil, e.err
	}
	theirs, ours := net.Pipe()
	go attach.Serve(ctx, ours, func(_ context.Context, c *attach.Command) (int, error) { // ends with the connection
		fmt.Fprintf(c.Stderr, "%s %q %v %+v", id, r.Command, r.TTY, r.Size)
		_, err := io.Copy(c.Stdout, c.Stdin)
		return 7, err
	})
	return theirs, nil
}

func (e *echo) ListNamespaces(_ context.Context, q api.Query) ([]*api.Namespace, api.ReadMeta, error) {
	return []*api.Namespace{{Name: "shop"}}, e.meta(q), e.err
}

func (e *echo) Namespace(_ context.Context, name string, q api.Query) (*api.Namespace, api.ReadMeta, error) {
	return &api.Namespace{Name: name}, e.meta(q), e.err
}

func (e *echo) SetQuota(_ context.Context, name string, change api.Quota, w api.WriteMeta) (*api.Namespace, error) {
	e.sent, e.write = change, w
	return &api.Namespace{Name: name}, e.err
}

// echo is a cluster that returns its arguments, so that tests can check them. If err is set, all methods return it.
type echo struct {
	api.Cluster // nil: the methods that are missing here are tested with real servers

	err   error
	query api.Query
	write api.WriteMeta
	sent  any
}

func (e *echo) meta(q api.Query) api.ReadMeta {
	e.query = q
	return api.ReadMeta{Index: 42, Stale: q.Stale}
}

func (e *echo) RegisterJobs(_ context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error) {
	e.sent, e.write = s, w
	return &api.Registered{Jobs: []api.RegisteredJob{{Name: "web", Version: 3, Changed: true, Evaluation: "ab"}},
		Index: 7}, e.err
}
func (e *echo) ValidateJobs(_ context.Context, s api.Submission) (*api.Validation, error) {
	e.sent = s
	return &api.Validation{Jobs: []*api.Job{s.Job}}, e.err
}
func (e *echo) PlanJobs(_ context.Context, s api.Submission) (*api.Forecast, error) {
	e.sent = s
	return &api.Forecast{CheckIndex: 12,
		Jobs: []api.JobForecast{{Name: "web", Diff: &api.Diff{Kind: api.DiffAdded, Block: "job"},
			Tasks: []api.TaskForecast{{Task: "web", Effect: api.EffectCreate, Place: 2,
				Nodes: []api.NodeCount{{Node: "n1", Count: 2}}}}}}}, e.err
}
func (e *echo) ClusterStatus(_ context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return &api.ClusterStatus{Cluster: "c1", Servers: []api.ServerStatus{{Name: "s1", Healthy: true}}, Voters: 1},
		e.meta(q), e.err
}

func (e *echo) Simulate(_ context.Context, r api.SimulationRequest,
	q api.Query) (*api.Simulation, api.ReadMeta, error) {
	if e.err != nil {
		return nil, api.ReadMeta{}, e.err
	}
	s := &api.Simulation{Index: 7, Totals: api.Totals{Moved: 2, Missing: 1},
		Jobs: []api.JobOutcome{{Name: r.Changes[0].NodeDown,
			Tasks: []api.TaskOutcome{{Task: "web", Totals: api.Totals{Moved: 2}}}}}}
	return s, api.ReadMeta{Index: 7, Stale: q.Stale}, nil
}

func (e *echo) ExplainJob(_ context.Context, name string) (*api.JobDiagnosis, error) {
	return &api.JobDiagnosis{Job: name, Tasks: []api.TaskDiagnosis{{Task: "web", Nearest: -1,
		Nodes: []api.NodeDiagnosis{{Name: "n1", Score: &api.Score{Total: 0.5, Spread: -1}}}}}}, e.err
}
func (e *echo) JobHistory(_ context.Context, name string, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return []*api.Revision{{Job: &api.Job{Name: name, Tags: []string{"good"}},
		Diff: &api.Diff{Kind: api.DiffEdited, Block: "job"}}}, e.meta(q), e.err
}
func (e *echo) Events(_ context.Context, r api.EventRequest, take func(api.EventBatch) error) error {
	e.sent = r
	if e.err != nil {
		return e.err
	}
	at := time.Unix(5, 0).UTC()
	for _, b := range []api.EventBatch{{Index: 5},
		{Index: 9, Events: []*api.EventView{{Index: 7, At: at, Type: "placed", Text: "web[0] placed",
			Nodes: []string{"n1"}}, {Index: 9, At: at, Type: "down"}}}} {
		if err := take(b); err != nil {
			return err
		}
	}
	if r.Job == "cut" {
		return api.Errorf(api.CodeTooOld, "too slow")
	}
	return nil
}
func (e *echo) JobTimeline(_ context.Context, name string, q api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return []*api.EventView{{Index: 3, At: time.Unix(5, 0).UTC(), Job: name, Type: "submitted",
		Text: "version 1 submitted"}}, e.meta(q), e.err
}
func (e *echo) TagVersion(_ context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	e.sent, e.write = r, w
	return &api.Job{Name: name}, e.err
}
func (e *echo) RevertJob(_ context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	e.sent, e.write = r, w
	return &api.Registered{Jobs: []api.RegisteredJob{{Name: name}}}, e.err
}
func (e *echo) ListDeployments(_ context.Context, q api.Query) ([]*api.DeploymentView, api.ReadMeta, error) {
	return []*api.DeploymentView{{ID: "d1", Job: "web",
		Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 3}}}}, e.meta(q), e.err
}
func (e *echo) Deployment(_ context.Context, id string, q api.Query) (*api.DeploymentView, api.ReadMeta, error) {
	return &api.DeploymentView{ID: id, Status: api.DeploymentRunning}, e.meta(q), e.err
}
func (e *echo) ChangeDeployment(_ context.Context, id string, o api.DeploymentAction,
	w api.WriteMeta) (*api.DeploymentView, error) {
	e.sent, e.write = o, w
	return &api.DeploymentView{ID: id, Status: api.DeploymentPaused}, e.err
}
func (e *echo) ScaleJob(_ context.Context, name string, r api.ScaleRequest, w api.WriteMeta) (*api.Registered, error) {
	e.sent, e.write = r, w
	return &api.Registered{Jobs: []api.RegisteredJob{{Name: name}}}, e.err
}
func (e *echo) DispatchJob(_ context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	e.sent, e.write = r, w
	return &api.Registered{Jobs: []api.RegisteredJob{{Name: name + "-1"}}}, e.err
}
func (e *echo) OpenConsole(_ context.Context, name string, r api.ConsoleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	e.sent, e.write = r, w
	return &api.Registered{Jobs: []api.RegisteredJob{{Name: name + "-exec-1"}}}, e.err
}
func (e *echo) RestartJob(_ context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	e.sent, e.write = r, w
	return &api.Registered{Jobs: []api.RegisteredJob{{Name: name}}}, e.err
}
func (e *echo) StopJob(_ context.Context, name string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	e.sent, e.write = r, w
	return &api.EvaluationView{Job: name, Status: api.EvalPending}, e.err
}
func (e *echo) PurgeJob(_ context.Context, name string, w api.WriteMeta) error {
	e.sent, e.write = "purge "+name, w
	return e.err
}
func (e *echo) ListJobs(_ context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	return nil, e.meta(q), e.err
}
func (e *echo) Job(_ context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	if name == "panic" {
		panic("test panic")
	}
	return &api.JobStatus{Job: &api.Job{Name: name}}, e.meta(q), e.err
}
func (e *echo) JobVersions(_ context.Context, name string, q api.Query) ([]*api.Job, api.ReadMeta, error) {
	return []*api.Job{{Name: name, Version: 2}}, e.meta(q), e.err
}
func (e *echo) JobAllocations(_ context.Context, name string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	code := 3
	return []*api.Allocation{{Job: name, Phase: api.PhaseFailed, Desired: api.DesiredStop, ExitCode: &code,
		StartedAt: time.Unix(1, 0).UTC()}}, e.meta(q), e.err
}
func (e *echo) JobEvaluations(_ context.Context, name string,
	q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return []*api.EvaluationView{{Job: name, Explanations: []api.Explanation{{Task: "web", Wanted: 2}}}}, e.meta(q),
		e.err
}
func (e *echo) ListNodes(_ context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	return []*api.NodeView{{Node: api.Node{ID: "n1"}, Running: 4}}, e.meta(q), e.err
}
func (e *echo) NodeMap(_ context.Context, job string, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
	return &api.NodeMap{Name: []string{"node of " + job}, JobInstances: []int{2}}, e.meta(q), e.err
}
func (e *echo) Node(_ context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return &api.NodeView{Node: api.Node{ID: id, Resources: api.Resources{CPU: 4000}}, Load: &api.NodeLoad{CPU: 5}},
		e.meta(q), e.err
}
func (e *echo) NodeAllocations(_ context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return []*api.Allocation{{NodeID: id}}, e.meta(q), e.err
}
func (e *echo) RemoveNode(_ context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id}}, e.err
}
func (e *echo) SetNodeEligibility(_ context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id, Ineligible: !r.Eligible, EligibilityReason: r.Reason}}, e.err
}
func (e *echo) RefusedClients(_ context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return []api.RefusedClient{{Address: "10.0.0.1"}}, e.meta(q), e.err
}
func (e *echo) DrainNode(_ context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id, Drain: &api.Drain{Stage: api.DrainMoving}}}, e.err
}
func (e *echo) CancelDrain(_ context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	e.sent, e.write = r, w
	return &api.NodeView{Node: api.Node{ID: id}}, e.err
}
func (e *echo) NodeDrain(_ context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return &api.DrainStatus{Node: id, Left: []api.DrainingInstance{{Name: "web[0]", Stuck: true}}}, e.meta(q), e.err
}
func (e *echo) ListVolumes(_ context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return []*api.VolumeView{{NodeVolume: api.NodeVolume{Name: "db", Path: "/v",
		Made: &api.VolumeOrigin{By: "ann", At: time.Unix(9, 0).UTC()}}, NodeID: "n1",
		Hold: api.VolumeUsers{Writers: 1}}}, e.meta(q), e.err
}
func (e *echo) CreateVolume(_ context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	e.sent, e.write = o, w
	return &api.VolumeView{NodeVolume: api.NodeVolume{Name: o.Name}, NodeName: o.Node, Kept: true}, e.err
}
func (e *echo) ReleaseVolume(_ context.Context, name string, r api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	e.sent, e.write = r, w
	return &api.VolumeView{NodeID: name}, e.err
}
func (e *echo) HandOverVolume(_ context.Context, name string, r api.VolumeHandover,
	w api.WriteMeta) (*api.VolumeView, error) {
	e.sent, e.write = r, w
	return &api.VolumeView{NodeID: name}, e.err
}
func (e *echo) MoveVolume(_ context.Context, name string, r api.VolumeMoveRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	e.sent, e.write = r, w
	return &api.VolumeMove{ID: name}, e.err
}
func (e *echo) RecoverVolume(_ context.Context, name string, r api.VolumeRecovery,
	w api.WriteMeta) (*api.VolumeMove, error) {
	e.sent, e.write = r, w
	return &api.VolumeMove{ID: name}, e.err
}
func (e *echo) CancelVolumeMove(_ context.Context, name string, r api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	e.sent, e.write = r, w
	return &api.VolumeMove{ID: name}, e.err
}
func (e *echo) ListVolumeMoves(context.Context, api.Query) ([]*api.VolumeMove, api.ReadMeta, error) {
	return nil, api.ReadMeta{}, e.err
}
func (e *echo) DeleteVolume(_ context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	e.sent, e.write = r, w
	return &api.VolumeView{NodeVolume: api.NodeVolume{Name: name}}, e.err
}
func (e *echo) PlanRebalance(_ context.Context, r api.RebalanceRequest) (*api.RebalancePlan, error) {
	e.sent = r
	return &api.RebalancePlan{Moves: []api.PlannedMove{{Name: "web[0]", From: "n1", To: "n2", Gain: 31}}}, e.err
}
func (e *echo) BeginRebalance(_ context.Context, r api.RebalanceRequest,
	w api.WriteMeta) (*api.RebalanceStatus, error) {
	e.sent, e.write = r, w
	return &api.RebalanceStatus{Stage: api.RebalanceMoving, Budget: r.Budget,
		Moves: []api.MoveView{{Name: "web[0]", Stage: api.MoveWaiting}}}, e.err
}
func (e *echo) CancelRebalance(_ context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
	e.write = w
	return &api.RebalanceStatus{Stage: api.RebalanceCancelled, Moves: []api.MoveView{}}, e.err
}
func (e *echo) Rebalance(_ context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	return &api.RebalanceStatus{Stage: api.RebalanceMoving,
		Moves: []api.MoveView{{Name: "web[0]", Health: api.HealthHealthy}}}, e.meta(q), e.err
}
func (e *echo) ListAllocations(_ context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return nil, e.meta(q), e.err
}
func (e *echo) Allocation(_ context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error) {
	return &api.Allocation{ID: id}, e.meta(q), e.err
}
func (e *echo) StopAllocation(_ context.Context, id string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	e.sent, e.write = r, w
	return &api.EvaluationView{ID: id}, e.err
}

func (e *echo) Usage(_ context.Context, q api.UsageQuery) (*api.UsageReport, error) {
	e.sent = q
	return &api.UsageReport{
		Instances: []api.InstanceUsage{{Name: "web[0]",
			Usage: api.Usage{CPU: 120, Memory: 30, At: time.Unix(9, 0).UTC()}, Reserved: api.Resources{CPU: 500}}},
		Silent: []api.SilentNode{{Name: "n2", Reason: "asleep"}},
	}, e.err
}
func (e *echo) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	if e.err != nil {
		return nil, e.err
	}
	if !r.Follow {
		return io.NopCloser(strings.NewReader(fmt.Sprintf("%s %s %d\n", id, r.Stream, r.Tail))), nil
	}
	pr, pw := io.Pipe()
	go func() { // ends when the handler closes the reader
		fmt.Fprintln(pw, "first")
		<-ctx.Done()
		pw.CloseWithError(ctx.Err())
	}()
	return pr, nil
}
func (e *echo) ListEvaluations(_ context.Context, q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return nil, e.meta(q), e.err
}
func (e *echo) Evaluation(_ context.Context, id string, q api.Query) (*api.EvaluationView, api.ReadMeta, error) {
	return &api.EvaluationView{ID: id}, e.meta(q), e.err
}
func (e *echo) Health(context.Context) (*api.Health, error) {
	return &api.Health{Role: api.RoleServer, Leader: "a", Index: 9}, e.err
}
func (e *echo) Leader(context.Context) (*api.Leader, error) { return &api.Leader{ID: "s1"}, e.err }
func (e *echo) Members(context.Context) ([]api.Member, error) {
	return []api.Member{{ID: "s1", Role: api.RoleServer}}, e.err
}
func (e *echo) RaftPeers(context.Context) ([]api.RaftPeer, error) {
	return []api.RaftPeer{{ID: "s1", Voter: true}}, e.err
}
func (e *echo) RemovePeer(_ context.Context, id string, _ api.ServerRemoval, w api.WriteMeta) error {
	e.sent, e.write = id, w
	return e.err
}
func (e *echo) Leave(context.Context) error { e.sent = "leave"; return e.err }
func (e *echo) SaveSnapshot(context.Context) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("snapshot")), e.err
}
func (e *echo) RestoreSnapshot(_ context.Context, r io.Reader, _ api.RestoreOptions, w api.WriteMeta) error {
	b, err := io.ReadAll(r)
	e.sent, e.write = string(b), w
	return errors.Join(err, e.err)
}

func (e *echo) ListRoutes(_ context.Context, q api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	return []*api.RouteView{{Name: "example.com"}}, e.meta(q), e.err
}

func (e *echo) ListServices(_ context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return []*api.ServiceView{{Job: "web"}}, e.meta(q), e.err
}

func (e *echo) JobServices(_ context.Context, name string, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return []*api.ServiceView{{Job: name}}, e.meta(q), e.err
}

func (e *echo) ListSecrets(_ context.Context, q api.Query) ([]*api.Secret, api.ReadMeta, error) {
	return []*api.Secret{{Name: "db"}}, e.meta(q), e.err
}

func (e *echo) Secret(_ context.Context, name string, q api.Query) (*api.Secret, api.ReadMeta, error) {
	return &api.Secret{Name: name}, e.meta(q), e.err
}

func (e *echo) SecretValue(_ context.Context, name string, version uint64) (*api.SecretValue, error) {
	return &api.SecretValue{Name: name, Version: version, Value: []byte("\x00\xff")}, e.err
}

func (e *echo) SetSecret(_ context.Context, name string, value []byte, w api.WriteMeta) (*api.SecretChange, error) {
	e.sent, e.write = value, w
	return &api.SecretChange{Name: name}, e.err
}

func (e *echo) RevertSecret(_ context.Context, name string, r api.SecretRevert,
	w api.WriteMeta) (*api.SecretChange, error) {
	e.sent, e.write = r, w
	return &api.SecretChange{Name: name}, e.err
}

func (e *echo) DeleteSecret(_ context.Context, name string, w api.WriteMeta) error {
	e.sent, e.write = name, w
	return e.err
}
