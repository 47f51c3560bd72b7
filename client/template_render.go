package client

import (
	"context"
	"maps"
	"slices"

	"cube/api"
	"cube/client/driver"
	"cube/client/memfile"
)

// rendered holds a container's environment and files with all values filled in.
type rendered struct {
	env   map[string]string
	files []api.Template // Data is the content of the file
	dir   *memfile.Dir   // nil if there are no files
	// substituted is set if the files may contain other versions of secrets than the job asks for.
	substituted bool
}

// configureWithInputs returns the driver configuration for a task that has secrets, sensitive values or templates.
// The files are rendered but not written.
func (c *Client) configureWithInputs(ctx context.Context, r *startRequest, t *api.Task,
	dir string) (*driver.Config, *rendered, error) {
	own := t
	if hook := t.Part(r.instance.Part); hook != nil {
		own = hook.AsTask(t)
	}
	in, out, values := own.Inputs(), &rendered{}, &renderer{}
	if in.Confidential() {
		answer, err := c.awaitSecrets(ctx, r)
		if err != nil {
			return nil, nil, err
		}
		in = answer.Inputs[r.instance.Part]
		values.secrets = answer.Values
		out.substituted = answer.Substituted
	}
	p := placement{node: c.describe(), owner: c.owner(), id: r.id, dir: dir}
	var mounts []driver.Volume
	if len(in.Templates) > 0 {
		var err error
		if out.dir, err = c.openFiles(r, own, p); err != nil {
			return nil, nil, err
		}
		mounts, p.secretsDir = mountFiles(out.dir, in.Templates, t.Driver)
	}
	p.renderEnv = func(variables func(string) (string, bool)) (map[string]string, error) {
		values.variables = variables
		err := out.fill(in, values)
		return out.env, err
	}
	cfg, err := c.configureStart(r, t, p)
	if err != nil {
		return nil, nil, err
	}
	cfg.Volumes = append(cfg.Volumes, mounts...)
	return cfg, out, nil
}

func (out *rendered) fill(in api.Inputs, values *renderer) (err error) {
	out.env = make(map[string]string, len(in.Env))
	for key, text := range in.Env {
		if out.env[key], err = values.renderEnv(key, text, slices.Contains(in.Sensitive, key)); err != nil {
			return err
		}
	}
	for _, f := range in.Templates {
		if f.Data, err = values.render("template "+f.Destination, f.Data, f.Sensitive); err != nil {
			return err
		}
		out.files = append(out.files, f)
	}
	return nil
}

// openFiles returns the directory for a container's files.
func (c *Client) openFiles(r *startRequest, t *api.Task, p placement) (*memfile.Dir, error) {
	reader := memfile.Mounted
	if users, ok := r.driver.(driver.HostUsers); ok {
		env := environment(r.main, t, p.node, p.id)
		maps.Copy(env, r.spec.job.DispatchEnv())
		i := interpolator{lookup: variablesOf(env, p.node, p.node.Address)}
		user := i.text(t.User) // configure reports unknown names
		if i.tooLarge() {
			return nil, permanentFailure(errRenderedTooLarge)
		}
		var err error
		if reader, err = users.UserID(user); err != nil {
			return nil, permanentFailure(err)
		}
	}
	return c.files.Open(r.main.ID, r.instance.Part, reader)
}

// mountFiles returns the mounts for a container's files and the path at which it sees its secrets directory, if any.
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

// writeForStart writes all files for an instance that is about to start.
func (out *rendered) writeForStart() error {
	if out.dir == nil {
		return nil
	}
	for _, f := range out.files {
		if err := out.dir.Write(f.Destination, []byte(f.Data)); err != nil {
			return err
		}
	}
	return out.dir.FlushSignals(func(string) error { return nil }) // they were meant for the previous instance
}
