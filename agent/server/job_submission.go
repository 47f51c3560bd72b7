package server

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"cube/fsm"

	"cube/api"
	"cube/jobspec"
)

// unnamedFile stands in for a missing file name, since error messages start with the name.
const unnamedFile = "<source>"

// parseSubmission parses and validates sub and returns its jobs in canonical form.
func (s *Server) parseSubmission(ctx context.Context, sub api.Submission) ([]*api.Job, error) {
	if (sub.Source == "") == (sub.Job == nil) {
		return nil, api.Errorf(api.CodeInvalid, "the request must include either a non-empty source or a job")
	}
	if sub.Namespace != "" {
		if err := api.CheckNamespace(sub.Namespace); err != nil {
			return nil, err
		}
	}
	sub.FileName = cmp.Or(sub.FileName, unnamedFile)
	release, err := s.beginParse(ctx, sub.Source, sub.FileName)
	if err != nil {
		return nil, err
	}
	defer release()
	if sub.Job != nil {
		job := sub.Job.UserSpec() // make a copy, because the state retains references to the tasks
		job.Name = api.ResolveName(sub.Namespace, job.Name)
		job.Canonicalize()
		if err := job.Validate(); err != nil {
			return nil, err
		}
		return []*api.Job{job}, nil
	}
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		return nil, err
	}
	return file.Jobs, nil
}

// errorInFile prefixes a field error with the field's position in the task file. If the position is unknown, it uses
// the job name and the field's path instead.
func errorInFile(code api.Code, j *api.Job, field *api.FieldError) error {
	at := jobspec.Locate(j, field)
	if at == nil {
		return api.Errorf(code, "job %q: %w", j.Name, field)
	}
	err := api.Errorf(code, "%s:%d:%d: %w", at.File, at.Line, at.Column, field.Err)
	err.Details = []api.ErrorDetail{*at}
	return err
}

func (s *Server) ValidateJobs(ctx context.Context, sub api.Submission) (*api.Validation, error) {
	jobs, err := s.parseSubmission(ctx, sub)
	if err != nil {
		return nil, err
	}
	// The result reveals which hosts are taken or allowed, so only check the jobs that the caller could submit.
	own := slices.DeleteFunc(slices.Clone(jobs), func(j *api.Job) bool {
		return !api.PermissionsFrom(ctx).Allows(api.CapRun, j.Namespace())
	})
	if err := s.machine.Snapshot().CheckRoutes(own...); err != nil {
		return nil, explainRouteError(ctx, err, own...)
	}
	if err := s.checkCertificates(own); err != nil {
		return nil, err
	}
	v := &api.Validation{}
	for _, j := range jobs {
		v.Jobs = append(v.Jobs, j.Redacted())
	}
	return v, nil
}

// checkNodeAccess rejects jobs that are not allowed to run on any node. It only provides an early error: the scheduler
// and the clients enforce the nodes' allowlists.
func checkNodeAccess(snapshot *fsm.Snapshot, jobs ...*api.Job) error {
	for _, j := range jobs {
		var field *api.FieldError
		if errors.As(j.CheckNodeAccess(snapshot.Nodes()), &field) {
			return errorInFile(api.CodeForbidden, j, field)
		}
	}
	return nil
}
