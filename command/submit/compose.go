package submit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/compose"
	"cube/command/project"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// composeInput is a Compose project, and the task file that stands for it.
type composeInput struct {
	project *compose.Project
	job     *convert.ComposeJob
	origin  origin
	cluster composeCluster // zero until Project.Plan or Project.Submit has read it
}

// composeCluster is what a cluster has that concerns a Compose project.
type composeCluster struct {
	name      string            // of the project's job
	current   *api.Job          // nil if the job is new
	volumes   []*api.VolumeView // only for a new job
	added     []diskMount       // the project's mounts that its job lacks
	namesakes []*api.Job        // the jobs that have the names of its scheduled services' jobs
	neighbors []*api.Job        // the other services in the namespace; only if they can be in the way
}

// isCompose reports whether the file is a Compose file, or the directory of a Compose project.
func (f Source) isCompose() bool {
	if fileFormat(f.Path) == formatCompose || f.project {
		return true
	}
	return cli.IsDirectory(f.Path) && isComposeDirectory(f.Path)
}

// isComposeDirectory reports whether dir has a Compose file with a default name, or a .env file that names the files.
func isComposeDirectory(dir string) bool {
	if compose.Find(dir) != "" {
		return true
	}
	read := new(Files).reader(filepath.Join(dir, DefaultFile))
	env, _ := read(filepath.Join(dir, ".env"))
	return compose.NamesFiles(env)
}

// composeOptions says how to read a Compose project. Like Compose's -f, naming a file leaves out the override file.
func (v *Inputs) composeOptions(s *cli.Session, file Source) (compose.Options, error) {
	o := compose.Options{Dir: file.Path, Shell: map[string]string{}, Variables: map[string]string{},
		Namespace: s.Flags.Namespace, Profiles: v.profiles, KeepVariables: v.keepVariables}
	if !cli.IsDirectory(file.Path) {
		name, source, err := v.Files.readSource(s.Stdin, file)
		if err != nil {
			return o, err
		}
		o.Dir = filepath.Dir(name)
		o.File = &compose.File{Name: name, Text: string(source)}
	}
	if err := project.CheckNamed(o.Dir, v.Files.allowed...); err != nil {
		return o, cli.Failed(withAllowHint(err), "reading %q", file.Path)
	}
	inside := filepath.Join(o.Dir, DefaultFile)
	repository := v.Files.repository(inside)
	o.Exists = repository.Exists
	for _, path := range v.envFiles {
		text, err := v.readNamed(path)
		if err != nil {
			return o, cli.Failed(err, "reading %q", path)
		}
		o.EnvFiles = append(o.EnvFiles, compose.File{Name: path, Text: string(text)})
	}
	o.ReadEnv = v.Files.reader(inside)
	o.ReadCompose = func(path string) (string, error) { return readProjectFile(repository, path, api.MaxSourceBytes) }
	for _, entry := range s.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if variable, ok := strings.CutPrefix(name, variablePrefix); ok {
			o.Variables[variable] = value
		} else if !s.SignsInWith(name, value) { // A project can come from anyone.
			o.Shell[name] = value
		}
	}
	given, err := v.collect(s.Meta, nil)
	if err != nil {
		return o, err
	}
	maps.Copy(o.Variables, given)
	return o, nil
}

// loadCompose reads a Compose project, and prints notes about its profiles and variables.
func (v *Inputs) loadCompose(ctx context.Context, s *cli.Session, file Source) (*compose.Project, error) {
	o, err := v.composeOptions(s, file)
	if err != nil {
		return nil, err
	}
	if v.forCluster {
		o.Deployed = func(project string) (*api.JobStatus, error) {
			cluster, err := s.Cluster()
			if err != nil {
				return nil, err
			}
			return cli.JobIfAny(ctx, cluster, composeJobName(o.Namespace, project))
		}
	}
	o.Warn = func(text string) { fmt.Fprintf(s.Stderr, "Warning: %s\n", cli.Printable(text)) }
	p, err := compose.Load(ctx, o)
	if err != nil {
		return nil, cli.Failed(err, "reading the Compose project")
	}
	for _, service := range p.Kept {
		task := s.HintName(composeJobName(o.Namespace, p.Name)) + "/" + convert.TaskName(service)
		fmt.Fprintf(s.Stderr, "Service %s keeps running, although its profile is off. To stop it: cube stop %s\n",
			cli.Printable(service), task)
	}
	if len(p.FromShell) > 0 {
		fmt.Fprintf(s.Stderr, "Using %s from your shell's environment\n",
			cli.Printable(strings.Join(p.FromShell, ", ")))
	}
	return p, nil
}

// readCompose generates the task file for a Compose project.
func (p *Project) readCompose(ctx context.Context) (api.Submission, error) {
	loaded, err := p.inputs.loadCompose(ctx, p.s, p.source)
	if err != nil {
		return api.Submission{}, err
	}
	job, err := convert.Compose(&loaded.Project, convert.Options{FileName: loaded.MainFile})
	if err != nil {
		return api.Submission{}, cli.Failed(err, "reading the Compose project")
	}
	p.inputs.Files.secret = loaded.SecretFiles
	p.compose = &composeInput{project: loaded, job: job, origin: originOf(ctx, p.s, loaded.Dir)}
	p.s.ExplainWith(p.compose)
	return api.Submission{Source: string(job.HCL), FileName: loaded.MainFile, Variables: job.Variables,
		Set: p.compose.set()}, nil
}

// set is the api.Submission.Set of the project's jobs. By it, the servers find a scheduled service that was removed.
func (c *composeInput) set() string { return "Compose project " + convert.JobName(c.project.Name) }

// readCluster asks the servers for all that checkJobs needs.
func (c *composeInput) readCluster(ctx context.Context, cluster api.Cluster,
	sub api.Submission) (composeCluster, error) {
	found := composeCluster{name: composeJobName(sub.Namespace, c.project.Name)}
	status, err := cli.JobIfAny(ctx, cluster, found.name)
	if err != nil {
		return found, err
	}
	if status != nil {
		found.current = status.Job
	} else {
		found.volumes, _, err = cluster.ListVolumes(ctx, api.Query{})
		if err != nil {
			return found, err
		}
	}
	for _, name := range c.job.Scheduled {
		status, err := cli.JobIfAny(ctx, cluster, api.ResolveName(sub.Namespace, name))
		if err != nil {
			return found, err
		}
		if status != nil {
			found.namesakes = append(found.namesakes, status.Job)
		}
	}
	found.added = addedMounts(sub, found.current)
	nothingNew := found.current != nil && len(found.added) == 0
	if nothingNew && !c.job.MayShare() {
		return found, nil
	}
	found.neighbors, err = neighborsOf(ctx, cluster, found.name)
	return found, err
}

// checkJobs refuses a project that would take over another project's job, or lose its own job. It also refuses one that
// expects to share something with another project.
func (c *composeInput) checkJobs(ctx context.Context, s *cli.Session) error {
	if c.cluster.current != nil {
		if err := c.job.CheckCurrent(c.cluster.current); err != nil {
			return err
		}
	}
	for _, j := range c.cluster.namesakes {
		if j.ProjectJob() != c.cluster.name && !j.Stopped {
			return api.Errorf(api.CodeConflict, "a scheduled service would become job %q, which doesn't come from this project. To keep that job, rename the service. To replace it, first run 'cube task stop %[1]s'", j.Name)
		}
	}
	if err := c.checkOrigin(s); err != nil {
		return err
	}
	for _, other := range c.cluster.neighbors {
		if err := c.checkRenamed(s, other); err != nil {
			return err
		}
		if err := c.job.CheckNeighbor(other); err != nil && !other.Stopped {
			return err
		}
		if err := c.checkSharedFiles(ctx, s, other); err != nil {
			return err
		}
	}
	return nil
}

// addedMounts returns the mounts of a project that its job lacks. current may be nil.
func addedMounts(sub api.Submission, current *api.Job) []diskMount {
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		return nil // The servers report it.
	}
	had := diskMounts(cmp.Or(current, &api.Job{}))
	return slices.DeleteFunc(diskMounts(file.Jobs[0]), func(m diskMount) bool { return slices.Contains(had, m) })
}

// neighborsOf returns the other services in the namespace of a job.
func neighborsOf(ctx context.Context, cluster api.Cluster, name string) (neighbors []*api.Job, _ error) {
	jobs, _, err := cluster.ListJobs(ctx, api.Query{})
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		neighbor := j.Name != name && api.NamespaceOf(j.Name) == api.NamespaceOf(name)
		if !neighbor || j.Type != api.JobService {
			continue
		}
		other, err := cli.JobIfAny(ctx, cluster, j.Name)
		if err != nil {
			return nil, err
		}
		if other != nil {
			neighbors = append(neighbors, other.Job)
		}
	}
	return neighbors, nil
}

func composeJobName(namespace, project string) string {
	return api.ResolveName(namespace, convert.JobName(project))
}

// checkKept refuses to change a service whose profile is off. It may have been started with variables that are no
// longer set.
func (p *Project) checkKept(ctx context.Context, cluster api.Cluster) error {
	if !p.isCompose() || len(p.compose.project.Kept) == 0 {
		return nil
	}
	c := p.compose
	f, err := cluster.PlanJobs(ctx, p.Submission)
	if err != nil {
		return err
	}
	for _, service := range c.project.Kept {
		replaced := func(t api.TaskForecast) bool { return t.Task == c.job.Tasks[service] && t.Replace > 0 }
		if slices.ContainsFunc(f.Jobs[0].Tasks, replaced) {
			return api.Errorf(api.CodeConflict, "this would update service %s, whose profile is off. Stop it, or add -profile %s", service, c.project.Services[service].Profiles[0])
		}
	}
	return nil
}

// checkData refuses to start empty where Compose has left data, and warns about starting beside Compose.
func (c *composeInput) checkData(ctx context.Context, s *cli.Session, cluster api.Cluster, sub api.Submission) error {
	if api.IsPreview(sub.Namespace) {
		return nil
	}
	err := checkExistingData(ctx, s, cluster, sub,
		dockerProject{name: c.project.Name, volumes: c.job.Volumes, external: c.job.External, tasks: c.job.Tasks})
	if err != nil {
		return err
	}
	starts := c.cluster.current == nil || c.cluster.current.Stopped
	if starts && runsUnderCompose(ctx, s, c.project.Name) { // Only warn, because it may be a development copy.
		fmt.Fprintf(s.Stderr, "Warning: Compose still runs this project on this computer, so it would run twice. To stop that copy, run 'docker compose -p %s stop'\n", c.project.Name)
	}
	return nil
}

// runsUnderCompose reports whether the local Docker engine is known to run a service of the project.
func runsUnderCompose(ctx context.Context, s *cli.Session, project string) bool {
	ctx, cancel := context.WithTimeout(ctx, engineQueryTimeout)
	defer cancel()
	// The project's label is not enough, because any container inherits it from an image that Compose has built.
	ids, err := runDocker(ctx, s, "ps", "--quiet", "--filter=label="+composeProjectLabel+"="+project,
		"--filter=label=com.docker.compose.oneoff=False")
	return err == nil && len(ids) > 0
}

// noteEdits names the local files of a read-only mount that differ from those of the running version. Within a
// directory, it goes by modification times.
func (c *composeInput) noteEdits(ctx context.Context, s *cli.Session, root *project.Root, task string, a api.Artifact,
	source, digest string) {
	current := c.cluster.current
	if current == nil || current.Task(task) == nil {
		return
	}
	differs := func(o api.Artifact) bool { return o.Source == a.Source && o.Digest != digest }
	if !slices.ContainsFunc(current.Task(task).Artifacts, differs) {
		return
	}
	var names []string
	for _, name := range root.ChangedSince(ctx, source, current.SubmittedAt) {
		names = append(names, path.Join(a.Source, name))
	}
	if len(names) == 0 {
		names = []string{a.Source}
	}
	s.LogStep(false, "changed: %s", brief.List(names, 3))
}

// Position replaces a position in the generated task file, which the user has never seen, with the project's key.
func (c *composeInput) Position(at api.ErrorDetail) string { return c.job.Origin(at.Line) }
