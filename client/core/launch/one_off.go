package launch

import (
	"cmp"
	"maps"
	"strconv"

	"cube/api"
	"cube/client/driver"
)

// ConfigureOneOff makes the container of a one-off job look like an instance of its parent. The session is nil unless
// the job is a console.
func ConfigureOneOff(c *driver.Config, j *api.Job, session *driver.Console) {
	if j.OneOff == nil {
		return
	}
	if j.Rehearsal() != nil { // It runs its own program, and publishes nothing.
		c.Network = driver.Network{Address: c.Address}
		return
	}
	c.NamesOf = j.Parent
	if j.StandbyRun() != nil { // It only reserves its ports.
		c.Ports = nil
	}
	if session != nil {
		c.Console = session
		if r := session.Request; len(r.Command) > 0 {
			c.Command, c.Args = "", nil
			if r.AsArgs {
				c.Args = r.Command
			}
		}
		maps.Copy(c.Env, session.Request.Env)
		c.User = cmp.Or(session.Request.User, c.User)
		if dir := session.Request.WorkDir; dir != "" {
			c.WorkDir = dir
		}
	}
}

// oneOffEnv returns the variables that a one-off job takes from its parent, since the task's settings may use them.
func oneOffEnv(j *api.Job) map[string]string {
	if j == nil || j.OneOff == nil {
		return nil
	}
	env := map[string]string{"CUBE_JOB_NAME": api.ShortName(j.Parent),
		"CUBE_ALLOC_INDEX": strconv.FormatUint(uint64(j.OneOff.Slot), 10)}
	var mounts []api.VolumeRequest
	if r := j.Rehearsal(); r != nil {
		mounts = r.Mounts
	} else if r := j.StandbyRun(); r != nil {
		mounts = r.Mounts
	}
	for _, v := range mounts {
		env["CUBE_VOLUME_"+api.VolumeKey(v.Name)] = v.Destination
	}
	return env
}
