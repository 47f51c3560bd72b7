package submit

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/command/cli"
	"cube/command/compose"
	"cube/jobspec"
)

// Project is a task file, a directory of them or a Compose project that a command has read. It holds what the steps
// of a submission learn, for the steps that follow.
type Project struct {
	Submission api.Submission
	// Jobs are those of the submission as it was read. If it is invalid, there are none, and Invalid says why.
	Jobs    []*api.Job
	Invalid error

	s        *cli.Session
	source   Source
	inputs   *Inputs
	pull     api.PullPolicy
	compose  *composeInput // nil unless it is a Compose project
	reseeded []string      // the volumes whose files the submission is meant to replace
	warned   []api.Problem // the warnings that were printed before the build
}

// Read reads a project with the files that it names and its variables. It builds nothing.
func Read(ctx context.Context, s *cli.Session, inputs *Inputs, source Source) (*Project, error) {
	p := &Project{s: s, source: source, inputs: inputs}
	inputs.Files.startAt(ctx, s, source)
	inputs.withholdSecrets(s)
	defer inputs.Files.noteLeftOut(s)
	var err error
	p.Submission, err = p.read(ctx)
	if err != nil {
		return nil, err
	}
	file, err := jobspec.ParseSubmission(p.Submission)
	p.Invalid = err
	if err == nil {
		p.Jobs = file.Jobs
	}
	return p, nil
}

func (p *Project) read(ctx context.Context) (sub api.Submission, err error) {
	switch {
	case p.source.isCompose():
		sub, err = p.readCompose(ctx)
	case p.source.IsTaskDirectory():
		return p.inputs.directorySubmission(ctx, p.s, p.source.Path)
	default:
		if other := compose.Find("."); other != "" && !p.source.named {
			fmt.Fprintf(p.s.Stderr, "Using %s. For Compose, name its file: %s\n", cli.Printable(p.source.Path), other)
		}
		sub, err = p.inputs.taskFileSubmission(p.s, p.source)
	}
	if err != nil {
		return sub, err
	}
	err = p.inputs.complete(p.s, &sub, p.source.Name())
	return sub, err
}

func (p *Project) isCompose() bool { return p.compose != nil }

// prepareCompose reads what the cluster has of a Compose project, and stops if the project doesn't fit in with that.
func (p *Project) prepareCompose(ctx context.Context, cluster api.Cluster) (err error) {
	p.compose.cluster, err = p.compose.readCluster(ctx, cluster, p.Submission)
	if err != nil {
		return err
	}
	return p.compose.checkJobs(ctx, p.s)
}

// Plan builds the project's images without uploading them, and asks the servers what Submit would change.
func (p *Project) Plan(ctx context.Context, cluster api.Cluster) (*api.Forecast, error) {
	if p.isCompose() {
		if err := p.prepareCompose(ctx, cluster); err != nil {
			return nil, err
		}
		if err := p.compose.checkData(ctx, p.s, cluster, p.Submission); err != nil {
			fmt.Fprintf(p.s.Stderr, "Warning: %s\n", cli.PrintableLines(err.Error()))
		}
	}
	p.Submission.Commit = currentCommit(ctx, p.s, p.Submission.FileName)
	p.Submission.Pull = p.pull
	images, err := p.buildImages(ctx, cluster, nil)
	images.close()
	if err != nil {
		return nil, err
	}
	forecast, err := cluster.PlanJobs(ctx, p.Submission)
	if err != nil {
		return nil, cli.Failed(err, "planning %q", p.source.Name())
	}
	if err := p.checkKept(ctx, cluster); err != nil {
		return nil, cli.Failed(err, "planning %q", p.source.Name())
	}
	forecast.Warnings = append(forecast.Warnings, p.olderCommitWarnings(ctx, cluster)...)
	return forecast, nil
}

// Terms are the conditions under which the servers accept a submission. The fields are those of api.Submission.
type Terms struct {
	CheckIndex                     *uint64
	AcceptPublic, AcceptHostAccess []string
	DropRestrictions               bool
}

// Submit builds and uploads the project's images, and registers its jobs. It doesn't wait for them to run.
func (p *Project) Submit(ctx context.Context, cluster api.Cluster, terms Terms) (*api.Registered, error) {
	if p.isCompose() {
		if err := p.prepareCompose(ctx, cluster); err != nil {
			return nil, err
		}
		if err := p.compose.checkData(ctx, p.s, cluster, p.Submission); err != nil {
			return nil, cli.Failed(err, "running %q", p.source.Name())
		}
	}
	p.Submission.Commit = currentCommit(ctx, p.s, p.Submission.FileName)
	p.Submission.Pull = p.pull
	p.Submission.AcceptPublic = terms.AcceptPublic
	p.Submission.DropRestrictions = terms.DropRestrictions
	p.Submission.AcceptHostAccess = terms.AcceptHostAccess
	if err := p.buildAndPush(ctx, cluster); err != nil {
		return nil, err
	}
	p.Submission.CheckIndex = terms.CheckIndex
	if err := p.checkKept(ctx, cluster); err != nil {
		return nil, cli.Failed(err, "running %q", p.source.Name())
	}
	p.s.PrintWarnings(p.olderCommitWarnings(ctx, cluster)) // A newer run may have arrived during the build.
	registered, err := p.register(ctx, cluster)
	if err != nil {
		return nil, cli.Failed(err, "running %q", p.source.Name())
	}
	registered.Warnings = slices.DeleteFunc(registered.Warnings, func(w api.Problem) bool {
		return slices.ContainsFunc(p.warned, func(early api.Problem) bool { return early.Line() == w.Line() })
	})
	return registered, nil
}

// register catches Ctrl-C, which would otherwise end the process without saying that the jobs may start anyway.
func (p *Project) register(ctx context.Context, cluster api.Cluster) (*api.Registered, error) {
	ctx, stop := p.s.Interrupt(ctx)
	defer stop()
	return cli.Write(ctx, p.s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
		activity := "submitting; a node may have to pull the images first"
		if p.Submission.From != "" {
			activity = "copying the images from " + p.Submission.From
		}
		defer p.s.ShowWork(ctx, activity)()
		return cluster.RegisterJobs(ctx, p.Submission, w)
	})
}
