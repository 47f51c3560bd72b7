package secrets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/driver"
	"cube/client/security/memfile"
)

// rendered holds what is needed to render a container's files and environment.
type rendered struct {
	dir    *memfile.Dir // nil if there are no files
	mounts []driver.Volume
	// substituted is set if the files may contain secret versions other than those that the job specifies.
	substituted bool
	servers     []string // where the container reaches the API; nil unless it has a token

	inputs    api.Inputs
	values    renderer
	placement launch.Placement
}

// Prepare implements launch.Inputs.
func (s *source) Prepare(ctx context.Context, r *launch.Request, t *api.Task, dir string,
	configure func(launch.Placement) (*driver.Config, error)) (*driver.Config, error) {
	out, err := s.gather(ctx, r, t, dir)
	if err != nil {
		return nil, err
	}
	p := out.placement
	p.Env, err = s.renderForStart(ctx, out)
	if err != nil {
		return nil, err
	}
	if out.servers != nil {
		addAPIEnv(p.Env, out.servers, p.SecretsDir)
	}
	cfg, err := configure(p)
	if err != nil {
		return nil, err
	}
	if values := out.inputs.SensitiveValues; len(values) > 0 {
		cfg.Command = values.Text("command", cfg.Command)
		cfg.Args = values.List("args", cfg.Args)
		cfg.Options = values.Config(cfg.Options)
	}
	cfg.Volumes = append(cfg.Volumes, out.mounts...)
	for _, f := range out.inputs.Templates {
		if f.Mode != "" || f.Owner != "" {
			cfg.Files = append(cfg.Files,
				driver.File{Path: out.dir.Path(f.Destination), Destination: f.Destination, Owner: f.Owner})
		}
	}
	if err := s.mountSecretFiles(ctx, r, t, out, cfg); err != nil {
		return nil, err
	}
	if out.dir == nil {
		return cfg, nil
	}
	return cfg, out.dir.FlushSignals(func(string) error { return nil }) // drop signals for the previous instance
}

// renderForStart writes the templates of a container that is about to start, and returns its environment.
func (s *source) renderForStart(ctx context.Context, out *rendered) (map[string]string, error) {
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.turn.Release(1)
	files, err := out.templates()
	if err != nil {
		return nil, err
	}
	env, err := out.environment()
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		if err := out.writeForStart(f); err != nil {
			return nil, err
		}
	}
	return env, nil
}

// gather fetches what a container's files are made of. It doesn't check whether the container could start, because a
// container that is already running needs new secrets even if the node no longer offers its volumes or devices.
func (s *source) gather(ctx context.Context, r *launch.Request, t *api.Task, dir string) (_ *rendered, err error) {
	if hook := t.Part(r.Instance.Part); hook != nil {
		t = hook.AsTask(t)
	}
	out := &rendered{inputs: t.Inputs()}
	if out.inputs.Confidential() || t.API != nil {
		answer, err := s.awaitSecrets(ctx, r)
		if err != nil {
			return nil, err
		}
		out.inputs = answer.Inputs[r.Instance.Part]
		out.values.secrets = answer.Values
		out.substituted = answer.Substituted
		if t.API != nil {
			out.inputs.Templates = slices.Concat(out.inputs.Templates, apiFiles(answer.API))
			out.servers = s.serversFor(t.Driver, answer.API)
		}
	}
	p := launch.Placement{Node: s.cfg.Node.Describe(), Owner: s.cfg.Drivers.Owner(), ID: r.ID, Dir: dir}
	if len(out.inputs.Templates) > 0 {
		out.dir, err = s.openFiles(r, t, p)
		if err != nil {
			return nil, err
		}
		out.mounts, p.SecretsDir = mountFiles(out.dir, out.inputs.Templates, t.Driver)
	}
	out.placement = p
	container := *r.Instance
	container.Ports = r.Main.Ports // see launch.ConfigureHook
	env, _ := launch.RuntimeEnv(r.Job, &container, t, p)
	out.values.variables = launch.VariablesOf(env, p.Node, launch.NodeAddress(p.Node, t.Driver))
	return out, nil
}

// templates returns the templates with their rendered content in the Data field. The caller must hold source.turn.
func (out *rendered) templates() (files []api.Template, err error) {
	for _, f := range out.inputs.Templates {
		f.Data, err = out.values.render("template "+f.Destination, f.Data, f.Sensitive)
		if err != nil {
			return nil, launch.PermanentFailure(err)
		}
		files = append(files, f)
	}
	return files, nil
}

// maxEnvironment limits a rendered environment, which stays in memory for the whole start. By default, Linux refuses
// to run a program with more than twice as much.
const maxEnvironment = 1 << 20

// environment returns the rendered environment. The caller must hold source.turn.
func (out *rendered) environment() (map[string]string, error) {
	env := make(map[string]string, len(out.inputs.Env))
	size := 0
	for key, text := range out.inputs.Env {
		value, err := out.values.renderEnv(key, text, slices.Contains(out.inputs.Sensitive, key))
		if err != nil {
			return nil, launch.PermanentFailure(err)
		}
		env[key] = value
		size += len(value)
	}
	if size > maxEnvironment {
		return nil, launch.PermanentFailure(fmt.Errorf("env exceeds %s after expanding variables: use a template",
			api.FormatBytes(maxEnvironment)))
	}
	return env, nil
}

// openFiles returns the directory for a container's files.
func (s *source) openFiles(r *launch.Request, t *api.Task, p launch.Placement) (*memfile.Dir, error) {
	reader := memfile.Mounted
	if users, ok := r.Driver.(driver.HostUsers); ok && api.TraitsOf(t.Driver).HostFiles {
		env := launch.Environment(r.Main, t, p.Node, p.ID)
		maps.Copy(env, r.Job.DispatchEnv())
		i := launch.Interpolator{Lookup: launch.VariablesOf(env, p.Node, p.Node.Address)}
		user := i.Text(t.User) // unknown variables are reported by launch.Configure
		if i.TooLarge() {
			return nil, launch.PermanentFailure(launch.ErrRenderedTooLarge)
		}
		var err error
		reader, err = users.UserID(user)
		if err != nil {
			return nil, launch.PermanentFailure(err)
		}
	}
	owner := memfile.Owner{Allocation: r.Main.ID, Memory: r.Job.Task(r.Main.Task).Reserved().Memory}
	return s.cfg.Files.Open(owner, r.Instance.Part, reader)
}

// mountFiles returns the mounts for a container's files and the path of its secrets directory (if any) as seen from
// inside the container.
func mountFiles(dir *memfile.Dir, files []api.Template, driverName string) (mounts []driver.Volume, secrets string) {
	if api.TraitsOf(driverName).HostFiles {
		return nil, dir.Path(api.SecretsDirectory)
	}
	mount := func(path string) {
		mounts = append(mounts, driver.Volume{Name: path, Path: dir.Path(path), Destination: path, ReadOnly: true})
	}
	for _, f := range files {
		if !f.InSecretsDirectory() {
			mount(f.Destination)
		} else if secrets == "" {
			secrets = api.SecretsDirectory
			mount(secrets)
		}
	}
	return mounts, secrets
}

// writeForStart writes a file for an instance that is about to start.
func (out *rendered) writeForStart(f api.Template) error {
	err := out.dir.Write(f.Destination, []byte(f.Data), os.FileMode(f.FileMode()))
	if errors.Is(err, memfile.ErrTooLarge) {
		return launch.PermanentFailure(err)
	}
	return err
}

// renderer expands the secrets and runtime variables in a container's environment and templates. It does so in a
// single pass, so a value that looks like a placeholder is left alone. Its errors never contain secret values.
type renderer struct {
	variables func(string) (string, bool)
	secrets   map[string][]byte
	size      int
}

func (r *renderer) lookup(name string) (string, bool) {
	ref, ok := api.ParseSecretReference(name)
	if !ok {
		return r.variables(name)
	}
	value, ok := r.secrets[ref.Name]
	if ref.JSON {
		quoted, _ := json.Marshal(string(value)) // cannot fail for a string
		value = quoted[1 : len(quoted)-1]
	}
	return string(value), ok
}

func (r *renderer) render(what, text string, sensitive bool) (string, error) {
	i := launch.Interpolator{Lookup: r.lookup, Size: r.size}
	out := i.Text(text)
	r.size = i.Size
	switch {
	case len(i.Unknown) > 0 && sensitive:
		return "", fmt.Errorf("%s uses a variable that is not defined on this node", what)
	case len(i.Unknown) > 0:
		return "", fmt.Errorf("%s uses ${%s}, which is not defined on this node", what, i.Unknown[0])
	case i.TooLarge():
		return "", launch.ErrRenderedTooLarge
	}
	return out, nil
}

// renderEnv renders an environment variable. It rejects binary data, which Docker would alter or quote in an error.
func (r *renderer) renderEnv(key, text string, sensitive bool) (string, error) {
	out, err := r.render("env "+key, text, sensitive)
	if strings.ContainsRune(out, 0) || !utf8.ValidString(out) {
		return "", fmt.Errorf("env %s contains binary data: use a secret block to provide it as a file", key)
	}
	return out, err
}

// refreshFiles updates the files of the running containers. If a file can only be changed by restarting the instance,
// refreshFiles returns its path.
func (s *source) refreshFiles(ctx context.Context, r launch.Request, containers []instance.State) (string, error) {
	t := r.Job.Task(r.Main.Task).ForSlot(r.Main.Slot)
	dir := ""
	if s.cfg.Dir != nil {
		dir = s.cfg.Dir.Allocation(r.ID)
	}
	if t.Confidential() { // Prefetch the values for hooks too, in case the servers go down before a hook runs.
		if _, err := s.awaitSecrets(ctx, &r); err != nil {
			return "", err
		}
	}
	for i := range containers {
		r.Instance = &containers[i]
		if r.Instance.Stage != instance.StageRunning {
			continue
		}
		out, err := s.gather(ctx, &r, t, dir)
		if err != nil {
			return "", err
		}
		if out.dir == nil {
			continue
		}
		restart, err := s.update(ctx, out)
		if restart != "" || err != nil {
			return restart, err
		}
		// Each signal is sent once, after all files have been written, so that a program sees a new certificate
		// together with its key.
		err = out.dir.FlushSignals(func(signal string) error {
			s.cfg.Log.Info("signaling instance because a file has changed", "signal", signal, "instance",
				api.InstanceName(r.Main.Job, r.Main.Task, r.Main.Slot))
			return r.Driver.Signal(ctx, r.Instance.Instance, signal)
		})
		if err != nil {
			return "", err
		}
	}
	return "", nil
}

// update applies the change modes to the files of a running container. It only queues the signals.
func (s *source) update(ctx context.Context, out *rendered) (restart string, err error) {
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer s.turn.Release(1)
	files, err := out.templates()
	if err != nil {
		return "", err
	}
	for _, f := range files {
		changed := out.dir.Differs(f.Destination, []byte(f.Data))
		needsRestart := changed && f.ChangeMode == api.ChangeRestart
		switch {
		case needsRestart && out.substituted:
			continue // A rolling update delivers the new value. Don't restart all instances at once.
		case needsRestart:
			// This must be due to a change to the node; after a job change, the scheduler replaces the instance.
			return f.Destination, nil
		case changed && f.ChangeMode == api.ChangeSignal:
			if err := out.dir.QueueSignal(f.ChangeSignal); err != nil {
				return "", err
			}
		}
		if err := out.dir.Write(f.Destination, []byte(f.Data), os.FileMode(f.FileMode())); err != nil {
			return "", err
		}
	}
	return "", nil
}
