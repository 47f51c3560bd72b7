package submit

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/compose"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// InProjectHelp is for the commands that use FindTarget.
const InProjectHelp = `

In a directory with a Compose file or a task file, you can name a service or task alone.`

// Target is the job or job/task that a command is about.
type Target struct {
	Name  string
	Local bool // it was found through the working directory
}

// FindTarget returns what a user means by a name, which may be empty. In the directory of a project, it can be one of
// its services.
func FindTarget(ctx context.Context, s *cli.Session, typed string, scope cli.Scope) (Target, error) {
	if strings.HasSuffix(typed, "]") {
		return Target{}, fmt.Errorf("%.80q is an instance, but this command takes a job or a task. With exec, logs, cp, port-forward and restart, choose the instance with -instance", typed)
	}
	f := &finder{s: s, typed: typed, scope: scope}
	t, err := f.find(ctx)
	job, task := cli.SplitName(t.Name)
	if err != nil || task == "" || !scope.NeedsJob() {
		return t, err
	}
	t.Name = job
	status, err := f.job(ctx, job)
	if status == nil {
		return t, err
	}
	if _, err := status.OnlyTask(task); err != nil {
		return t, err
	}
	if len(status.Job.Tasks) == 1 {
		return t, nil
	}
	if scope == cli.ChangesJob {
		return t, fmt.Errorf("this would change all of job %q, not only its task %s. If you mean that, write %s instead of %s", job, task, s.HintName(job), typed)
	}
	fmt.Fprintf(s.Stderr, "This command applies to all of job %q, not only to its task %s\n", job, task)
	return t, nil
}

// finder is one call of FindTarget. It only asks the cluster if the answer depends on it.
type finder struct {
	s     *cli.Session
	typed string
	scope cli.Scope

	cluster api.Cluster // nil until it is needed
	query   api.Query
}

func (f *finder) find(ctx context.Context) (Target, error) {
	name, err := f.s.Qualify(f.typed)
	if job, task := cli.SplitName(name); err == nil && task != "" {
		return Target{Name: job + "/" + taskName(task)}, nil
	}
	if err != nil || strings.Contains(f.typed, ":") {
		return Target{Name: name}, err
	}
	p, err := f.localProject(ctx)
	switch {
	case f.typed != "" && err != nil: // A broken file must not be in the way of other jobs.
		return Target{Name: name}, nil
	case err != nil:
		return Target{}, fmt.Errorf("no job was named, and %w", err)
	case f.typed == "" && len(p.jobs) > 1:
		return Target{}, fmt.Errorf("this directory has several jobs: name one of %s", brief.List(p.jobs, 5))
	case f.typed == "":
		_, err := f.deployed(ctx, p)
		return Target{p.jobs[0], true}, err
	}
	own := api.ResolveName(f.s.Flags.Namespace, convert.JobName(f.typed))
	isOwn := slices.Contains(p.jobs, own)
	if isOwn && (f.scope == cli.JobOrTask || f.scope.NeedsJob()) {
		return Target{own, p.composeDir != ""}, nil
	}
	deployed, _ := f.deployed(ctx, p) // Another project's job has none of this one's services.
	if scheduled := f.scheduledService(ctx, deployed); scheduled != "" && !isOwn {
		return Target{scheduled, true}, nil
	}
	if !isOwn {
		elsewhere := func(j *api.Job) bool { return !f.s.InNamespace(j.Name) }
		return f.findService(ctx, slices.DeleteFunc(deployed, elsewhere), name)
	}
	task := taskName(f.typed)
	both := func(j *api.Job) bool { return j.Name == own && len(j.Tasks) > 1 && j.Task(task) != nil }
	return p.jobOrTask(own, task, slices.ContainsFunc(deployed, both), f.scope)
}

// scheduledService returns the job of the project's scheduled service that has the typed name, or "".
func (f *finder) scheduledService(ctx context.Context, project []*api.Job) string {
	for _, j := range project {
		if !j.IsCompose() || j.Task(taskName(f.typed)) != nil {
			continue
		}
		status, _ := f.job(ctx, convert.ScheduledJobName(j.Name, f.typed)) // The next lookup reports an error.
		if status != nil && status.Job.ProjectJob() == j.Name {
			return status.Job.Name
		}
	}
	return ""
}

// job returns nil if there is no such job. Commands that read must also work without a leader.
func (f *finder) job(ctx context.Context, name string) (status *api.JobStatus, err error) {
	if f.cluster == nil {
		f.cluster, err = f.s.Cluster()
		if err != nil {
			return nil, err
		}
	}
	status, _, err = f.cluster.Job(ctx, name, f.query)
	if cli.LeaderUnavailable(err) && !f.query.Stale {
		f.query.Stale = true
		return f.job(ctx, name)
	}
	switch {
	case err == nil:
		return status, nil
	case api.CodeOf(err) == api.CodeNotFound:
		return nil, nil
	}
	return nil, err
}

func (p localProject) jobOrTask(job, task string, both bool, scope cli.Scope) (Target, error) {
	isCompose := p.composeDir != ""
	switch {
	case both && scope == cli.OneTask:
		return Target{job + "/" + task, true}, nil
	case both && scope == cli.Interrupting && isCompose:
		return Target{}, fmt.Errorf("%q is both the project and a service: write %s/%s for the service, or no name for all", task, job, task)
	}
	return Target{job, isCompose}, nil
}

// findService chooses between the tasks of a project and the job that a name would mean elsewhere.
func (f *finder) findService(ctx context.Context, project []*api.Job, job string) (Target, error) {
	var found, all []string
	for _, j := range project {
		for _, t := range j.Tasks {
			all = append(all, t.Name)
			if t.Name == taskName(f.typed) {
				found = append(found, j.Name+"/"+t.Name)
			}
		}
	}
	if len(project) == 0 {
		return Target{Name: job}, nil
	}
	namesake, err := f.job(ctx, job)
	if err != nil && api.CodeOf(err) != api.CodeForbidden { // It may exist, and be what the user means.
		return Target{}, cli.Failed(err, "looking up %q", f.typed)
	}
	if namesake != nil {
		found = append(found, api.NamespaceOf(job)+":"+api.ShortName(job))
	}
	switch {
	case len(found) > 1:
		return Target{}, fmt.Errorf("%q is ambiguous: choose one of %s", f.typed, brief.List(found, 5))
	case len(found) == 1 && strings.Contains(found[0], "/"):
		return Target{found[0], true}, nil
	case len(found) == 0 && err == nil && !f.scope.NeedsJob(): // Those also take IDs, and jobs that are gone.
		return Target{}, fmt.Errorf("job %.80q not found. This directory's job has %s", job, brief.List(all, 10))
	}
	return Target{Name: job}, nil
}

// taskName also accepts the name of a service, such as php_fpm.
func taskName(typed string) string {
	if api.CheckName(typed) == nil {
		return typed
	}
	return convert.TaskName(typed)
}

// localProject is what 'cube run' would submit in the working directory.
type localProject struct {
	jobs       []string // at least one
	composeDir string   // "" for a task file
}

func (f *finder) localProject(ctx context.Context) (localProject, error) {
	if file, err := FindSource(f.s, nil); err == nil {
		return readLocalProject(f.s, file)
	}
	if !isComposeDirectory(".") {
		return localProject{}, errors.New("this directory has no single task file or Compose project")
	}
	// Beside a Compose file, a task file may have a nightly job. Or it has the app, and Compose is for development.
	p, err := readLocalProject(f.s, Source{Path: ".", named: true, project: true})
	taskFiles, _ := taskFilesIn(".")
	if err != nil || len(taskFiles) != 1 || f.mayBeDeployed(ctx, p) {
		return p, err
	}
	if other, err := readLocalProject(f.s, Source{Path: taskFiles[0]}); err == nil {
		if jobs, _ := f.deployed(ctx, other); len(jobs) > 0 { // Only a Compose project can fail.
			return other, nil
		}
	}
	return p, nil
}

// mayBeDeployed is also true if the cluster can't tell, so that a lost request doesn't turn a command to another job.
func (f *finder) mayBeDeployed(ctx context.Context, composeProject localProject) bool {
	status, err := f.job(ctx, composeProject.jobs[0])
	return err != nil || (status != nil && originOf(ctx, f.s, composeProject.composeDir).ownsJob(status.Job))
}

// readLocalProject needs none of the variables that a run would.
func readLocalProject(s *cli.Session, file Source) (p localProject, _ error) {
	v := &Inputs{}
	if file.isCompose() {
		v.Files.startAt(s.Context, s, file) // An untracked .env may give the project another name.
		o, err := v.composeOptions(s, file)
		if err != nil {
			return p, err
		}
		name, dir, err := compose.Name(o)
		return localProject{[]string{composeJobName(o.Namespace, name)}, dir}, err
	}
	_, source, err := v.Files.ReadTaskFile(s.Stdin, file)
	if err != nil {
		return p, err
	}
	body, err := jobspec.Syntax(source, file.Path)
	if err != nil {
		return p, err
	}
	for _, b := range body.Blocks {
		definesJob := b.Type == "job" || b.Type == "task"
		if !definesJob || len(b.Labels) != 1 {
			continue
		}
		namespace := s.Flags.Namespace
		if a := b.Body.Attributes["namespace"]; a != nil {
			value, problems := a.Expr.Value(nil)
			if problems.HasErrors() || value.Type() != cty.String || value.IsNull() {
				return p, fmt.Errorf("the namespace in %s depends on a variable", file.Path)
			}
			namespace = value.AsString()
		}
		p.jobs = append(p.jobs, api.ResolveName(namespace, b.Labels[0]))
		if err := s.CheckNamespaceFlag(p.jobs[len(p.jobs)-1]); err != nil {
			return p, err
		}
	}
	if len(p.jobs) == 0 {
		return p, fmt.Errorf("%s has no job", file.Path)
	}
	return p, nil
}

// deployed returns the project's jobs that the cluster has. It fails if such a job belongs to another project.
func (f *finder) deployed(ctx context.Context, p localProject) (jobs []*api.Job, _ error) {
	for _, name := range p.jobs {
		status, _ := f.job(ctx, name) // The command's own request will report an error.
		if status == nil {
			continue
		}
		if p.composeDir != "" && !originOf(ctx, f.s, p.composeDir).ownsJob(status.Job) {
			return nil, fmt.Errorf("job %q belongs to the project in %s. If you mean it, name it", name, path.Dir(status.Job.File))
		}
		jobs = append(jobs, status.Job)
	}
	return jobs, nil
}

// YesForJobVar declares -yes for a command that calls ConfirmUnnamedJob.
func YesForJobVar(f *flag.FlagSet, yes *bool) {
	f.BoolVar(yes, "yes", false, "Do not ask for confirmation if no job is named.")
}

// ConfirmUnnamedJob asks before a command interrupts the directory's job, unless the user has named it.
func ConfirmUnnamedJob(ctx context.Context, s *cli.Session, cluster api.Cluster, verb, job string, yes bool) error {
	if s.TypedName != "" {
		return nil
	}
	if _, _, err := cluster.Job(ctx, job, api.Query{}); err != nil {
		return cli.Failed(err, "reading %q", job)
	}
	what := fmt.Sprintf("job %q", job)
	if c, ok := cluster.(interface{ Address() string }); ok {
		what += " in the cluster at " + c.Address()
	}
	switch {
	case yes:
		fmt.Fprintln(s.Stderr, cli.Printable("Using "+what))
	case !s.IsTerminal():
		return fmt.Errorf("this would %s %s. To do that, add -yes, or name the job", verb, what)
	}
	return s.Confirm(yes, cli.Printable(fmt.Sprintf("%s%s %s?", strings.ToUpper(verb[:1]), verb[1:], what)))
}
