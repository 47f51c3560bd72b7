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

// preference says what a name means if a job has several tasks, and one of them has its name.
type preference int

const (
	PreferJob  preference = iota
	PreferTask            // the command needs one
	preferNone            // in a Compose project, the user must choose
)

// FindTarget returns what a user means by a name, which may be empty. In the directory of a project, it can be one of
// its services.
func FindTarget(ctx context.Context, s *cli.Session, cluster api.Cluster, typed string,
	prefer preference) (Target, error) {
	if strings.HasSuffix(typed, "]") {
		return Target{}, fmt.Errorf("%.80q is an instance, but this command takes a job or a task. With exec, logs, cp, port-forward and restart, choose the instance with -instance", typed)
	}
	name, err := s.Qualify(typed)
	if job, task := cli.SplitName(name); err == nil && task != "" {
		return Target{Name: job + "/" + taskName(task)}, nil
	}
	if err != nil || strings.Contains(typed, ":") {
		return Target{Name: name}, err
	}
	p, err := readLocalProject(s)
	switch {
	case typed != "" && err != nil: // A broken file must not be in the way of other jobs.
		return Target{Name: name}, nil
	case err != nil:
		return Target{}, fmt.Errorf("no job was named, and %w", err)
	case typed == "" && len(p.jobs) > 1:
		return Target{}, fmt.Errorf("this directory has several jobs: name one of %s", brief.List(p.jobs, 5))
	}
	deployed, err := p.deployed(ctx, s, cluster)
	if typed == "" {
		return Target{p.jobs[0], true}, err
	}
	own := api.ResolveName(s.Flags.Namespace, convert.JobName(typed))
	if !slices.Contains(p.jobs, own) {
		elsewhere := func(j *api.Job) bool { return !s.InNamespace(j.Name) }
		return findService(ctx, cluster, slices.DeleteFunc(deployed, elsewhere), typed, name)
	}
	both := func(j *api.Job) bool { return j.Name == own && len(j.Tasks) > 1 && j.Task(taskName(typed)) != nil }
	return p.jobOrTask(own, taskName(typed), slices.ContainsFunc(deployed, both), prefer)
}

func (p localProject) jobOrTask(job, task string, both bool, prefer preference) (Target, error) {
	isCompose := p.composeDir != ""
	switch {
	case both && prefer == PreferTask:
		return Target{job + "/" + task, true}, nil
	case both && prefer == preferNone && isCompose:
		return Target{}, fmt.Errorf("%q is both the project and a service: write %s/%s for the service, or no name for all", task, job, task)
	}
	return Target{job, isCompose}, nil
}

// findService chooses between the tasks of a project and the job that a name would mean elsewhere.
func findService(ctx context.Context, cluster api.Cluster, project []*api.Job, typed, job string) (Target, error) {
	var found, all []string
	for _, j := range project {
		for _, t := range j.Tasks {
			all = append(all, t.Name)
			if t.Name == taskName(typed) {
				found = append(found, j.Name+"/"+t.Name)
			}
		}
	}
	if len(project) == 0 {
		return Target{Name: job}, nil
	}
	namesake, err := cli.JobIfAny(ctx, cluster, job)
	if namesake != nil {
		found = append(found, api.NamespaceOf(job)+":"+api.ShortName(job))
	}
	switch {
	case len(found) > 1:
		return Target{}, fmt.Errorf("%q is ambiguous: choose one of %s", typed, brief.List(found, 5))
	case len(found) == 1 && strings.Contains(found[0], "/"):
		return Target{found[0], true}, nil
	case len(found) == 0 && err == nil:
		return Target{}, fmt.Errorf("no job or service %.80q: this directory's job has %s", typed,
			brief.List(all, 10))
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

// readLocalProject needs none of the variables that a run would.
func readLocalProject(s *cli.Session) (p localProject, _ error) {
	file, err := FindSource(s, nil)
	if err != nil {
		return p, errors.New("this directory has no single task file or Compose project")
	}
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
func (p localProject) deployed(ctx context.Context, s *cli.Session, cluster api.Cluster) (jobs []*api.Job, _ error) {
	for _, name := range p.jobs {
		status, _ := cli.JobIfAny(ctx, cluster, name) // The command's own request will report an error.
		if status == nil {
			continue
		}
		if p.composeDir != "" && !originOf(ctx, s, p.composeDir).ownsJob(status.Job) {
			return nil, fmt.Errorf("job %q belongs to the project in %s. If you mean it, name it", name, path.Dir(status.Job.File))
		}
		jobs = append(jobs, status.Job)
	}
	return jobs, nil
}

// YesForJobVar declares -yes for a command that calls ConfirmTarget.
func YesForJobVar(f *flag.FlagSet, yes *bool) {
	f.BoolVar(yes, "yes", false, "Do not ask for confirmation if no job is named.")
}

// ConfirmTarget is FindTarget for the first argument of a command that interrupts work. Without one, it asks.
func ConfirmTarget(ctx context.Context, s *cli.Session, cluster api.Cluster, verb string, yes bool) (Target, error) {
	t, err := FindTarget(ctx, s, cluster, s.TypedName, preferNone)
	if err != nil || s.TypedName != "" {
		return t, err
	}
	if _, _, err := cluster.Job(ctx, t.Name, api.Query{}); err != nil {
		return t, cli.Failed(err, "reading %q", t.Name)
	}
	what := fmt.Sprintf("job %q", t.Name)
	if c, ok := cluster.(interface{ Address() string }); ok {
		what += " in the cluster at " + c.Address()
	}
	switch {
	case yes:
		fmt.Fprintln(s.Stderr, cli.Printable("Using "+what))
	case !s.IsTerminal():
		return t, fmt.Errorf("this would %s %s. To do that, add -yes, or name the job", verb, what)
	}
	return t, s.Confirm(yes, cli.Printable(fmt.Sprintf("%s%s %s?", strings.ToUpper(verb[:1]), verb[1:], what)))
}
