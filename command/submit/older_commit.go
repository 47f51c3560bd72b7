package submit

import (
	"context"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// olderCommitWarnings warns if the project would take a job back to an ancestor of the commit that it runs. The servers
// don't have the history, so only this computer can tell. Jobs that make the same step share one warning.
func (p *Project) olderCommitWarnings(ctx context.Context, cluster api.Cluster) (warnings []api.Problem) {
	if p.Submission.Commit == nil {
		return nil
	}
	compared := map[[2]string]bool{}
	for _, j := range p.Jobs {
		running, next := commitOfJob(ctx, cluster, j.Name), p.Submission.Commit
		if from := p.Submission.From; from != "" { // A promotion deploys the code of another namespace.
			next = commitOfJob(ctx, cluster, api.ResolveName(from, api.ShortName(j.Name)))
		}
		if running == nil || next == nil {
			continue
		}
		step := [2]string{running.Hash, next.Hash}
		if running.Hash == next.Hash || compared[step] {
			continue
		}
		compared[step] = true
		// This also fails if the clone can't tell, because it is shallow or lacks the newer commit.
		_, err := runGit(ctx, p.s, cloneOf(p.Submission.FileName), "merge-base", "--is-ancestor", next.Hash,
			running.Hash)
		if err == nil {
			warnings = append(warnings, wording.OlderCommit(j.Name, next, running))
		}
	}
	return warnings
}

// commitOfJob returns the commit of a job's current version, or nil if it is unknown.
func commitOfJob(ctx context.Context, cluster api.Cluster, name string) *api.Commit {
	status, _ := cli.JobIfAny(ctx, cluster, name) // The submission itself will report an error.
	if status == nil || status.Job.Commit().Check() != nil {
		return nil
	}
	return status.Job.Commit()
}
