package config

import (
	"io/fs"
	"os"

	"cube/api"
	"cube/api/rest"
)

// Target is a running agent whose settings can change. A method is only called with a valid configuration, and only if
// the agent has the role that the setting belongs to. It can't fail, so a reload is never partially applied.
type Target interface {
	ApplyLogLevel(*Config)
	ApplyLogs(*Config)
	ApplyNodeSettings(*Config)
}

// Reloader finds and applies the changes to a running agent's configuration. It is not safe for concurrent use.
type Reloader struct {
	written Config // the configuration at startup, without defaults
	started Config // the same, with defaults
	current Config // holds the current values of the reloadable keys
}

// NewReloader takes the agent's configuration as it was before and after Complete.
func NewReloader(written, started Config) *Reloader {
	return &Reloader{written: written, started: started, current: started}
}

// Plan reads and checks the configuration, and compares it with the running one. It has no side effects.
func (r *Reloader) Plan() (*Config, rest.ReloadResult, error) {
	result := rest.ReloadResult{Agent: r.started.Name, Reloaded: []string{}, NeedsRestart: []string{}}
	if r.started.Reread == nil {
		return nil, result, api.Errorf(api.CodeNotSupported, "this agent was not started from configuration files")
	}
	for _, s := range r.started.sources {
		// Reading a pipe again would either block, or return an empty configuration with no access restrictions.
		if info, err := os.Stat(s.path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			return nil, result, api.Errorf(api.CodeNotSupported,
				"%s is a pipe and can't be read again: restart the agent to change its configuration", s.path)
		}
	}
	written, err := r.started.Reread()
	next := written
	if err == nil {
		err = next.completeForCheck()
	}
	if err != nil {
		return nil, result, api.Errorf(api.CodeInvalid, "%w", err)
	}
	result.NoFiles = len(written.sources) == 0
	for _, key := range restartKeys() {
		// Ignore keys that were explicitly set to their default, and defaults that are derived from another key.
		if !key.same(&r.written, &written) && !key.same(&r.started, &next) {
			result.NeedsRestart = append(result.NeedsRestart, key.name)
		}
	}
	r.keepUntilRestart(&next)
	for _, key := range reloadableKeys() {
		if !key.same(&r.current, &next) {
			result.Reloaded = append(result.Reloaded, key.name)
		}
	}
	return &next, result, nil
}

// keepUntilRestart keeps a feature's current settings unless the feature is enabled in both the running agent and the
// new configuration. For example, deleting the client block must not clear the access lists of a client that is still
// running.
func (r *Reloader) keepUntilRestart(next *Config) {
	current := &r.current
	if !r.started.Client.Enabled || !next.Client.Enabled {
		next.Client = current.Client
	}
	if !r.started.Client.Sandbox || !next.Client.Sandbox {
		next.Client.Access.Sandbox = current.Client.Access.Sandbox
	}
	if !r.started.Client.RawExec || !next.Client.RawExec {
		next.Client.Access.RawExec = current.Client.Access.RawExec
	}
}

// Apply passes the changed keys to t. next must be the result of the latest call to Plan.
func (r *Reloader) Apply(next *Config, t Target) {
	for _, key := range reloadableKeys() {
		if !key.same(&r.current, next) {
			key.apply(t, next)
		}
	}
	r.current = *next
}
