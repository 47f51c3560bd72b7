package agent

import (
	"context"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

// reloadAuditTimeout is long enough for an election, but keeps a reload from hanging if the cluster has lost quorum or
// a disk has stalled.
const reloadAuditTimeout = 5 * time.Second

// reloadState holds the configurations that a reload uses to detect changes. Agent.cfg is never modified, so it keeps
// the original values of the reloadable keys.
type reloadState struct {
	mu      sync.Mutex // held during a reload
	written Config     // the configuration at startup, without defaults
	current Config     // holds the current values of the reloadable keys; guarded by mu
}

// Reload rereads the configuration in response to a signal, applies the reloadable keys, and logs the outcome. If the
// configuration is invalid, no changes are applied. Reload is safe for concurrent use.
func (a *Agent) Reload(ctx context.Context) {
	caller := api.Caller{Name: "SIGHUP", From: a.cfg.Name, Owner: true}
	_, _ = a.reload(ctx, caller) // The outcome has been logged.
}

func isReload(r *http.Request) bool { return r.Method+" "+r.URL.Path == httpapi.RouteReload.Pattern }

// serveReload handles httpapi.RouteReload. The caller must already be authorized.
func (a *Agent) serveReload(w http.ResponseWriter, r *http.Request) {
	caller, _ := api.CallerFrom(r.Context())
	result, err := a.reload(r.Context(), caller)
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	httpio.WriteJSON(w, http.StatusOK, result)
}

func (a *Agent) reload(ctx context.Context, caller api.Caller) (rest.ReloadResult, error) {
	a.reloading.mu.Lock()
	defer a.reloading.mu.Unlock()
	next, result, err := a.planReload()
	if auditErr := a.auditReload(ctx, caller, result, err); err == nil {
		err = auditErr
	}
	if err != nil {
		a.logger.Error("failed to reload the configuration, nothing was changed", "by", caller.Name, "error", err)
		return rest.ReloadResult{}, err
	}
	for _, key := range reloadableKeys() {
		if slices.Contains(result.Reloaded, key.name) {
			key.apply(a, next)
		}
	}
	a.reloading.current = *next
	a.logger.Info("reloaded the configuration", "by", caller.Name, "changed", strings.Join(result.Reloaded, ","))
	for _, key := range result.NeedsRestart {
		a.logger.Warn(key + ": needs a restart")
	}
	return result, nil
}

// planReload reads and checks the configuration, and compares it with the running one. It has no side effects.
func (a *Agent) planReload() (*Config, rest.ReloadResult, error) {
	result := rest.ReloadResult{Agent: a.cfg.Name, Reloaded: []string{}, NeedsRestart: []string{}}
	if a.cfg.Reread == nil {
		return nil, result, api.Errorf(api.CodeNotSupported, "this agent was not started from configuration files")
	}
	for _, s := range a.cfg.sources {
		// Reading a pipe again would either block, or return an empty configuration with no access restrictions.
		if info, err := os.Stat(s.path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			return nil, result, api.Errorf(api.CodeNotSupported,
				"%s is a pipe and can't be read again: restart the agent to change its configuration", s.path)
		}
	}
	written, err := a.cfg.Reread()
	next := written
	if err == nil {
		err = next.completeForCheck()
	}
	if err != nil {
		return nil, result, api.Errorf(api.CodeInvalid, "%w", err)
	}
	for _, key := range restartKeys() {
		// Ignore keys that were explicitly set to their default, and defaults that are derived from another key.
		if !key.same(&a.reloading.written, &written) && !key.same(&a.cfg, &next) {
			result.NeedsRestart = append(result.NeedsRestart, key.name)
		}
	}
	a.keepUntilRestart(&next)
	for _, key := range reloadableKeys() {
		if !key.same(&a.reloading.current, &next) {
			result.Reloaded = append(result.Reloaded, key.name)
		}
	}
	return &next, result, nil
}

// keepUntilRestart keeps a feature's current settings unless the feature is enabled in both the running agent and the
// new configuration. For example, deleting the client block must not clear the access lists of a client that is still
// running.
func (a *Agent) keepUntilRestart(next *Config) {
	current := &a.reloading.current
	if !a.cfg.Server.Enabled || !next.Server.Enabled {
		next.Server = current.Server
	}
	if !a.cfg.Client.Enabled || !next.Client.Enabled {
		next.Client = current.Client
	}
	if !a.cfg.Client.RawExec || !next.Client.RawExec {
		next.Client.Access.RawExec = current.Client.Access.RawExec
	}
}

// auditReload records a reload before it takes effect. Clients can't write to the audit log, so they only log the
// reload locally. A server's owner can reload even if the audit write fails. Raising the log level is most useful when
// the cluster has no leader, and the owner could restart the agent anyway.
func (a *Agent) auditReload(ctx context.Context, caller api.Caller, result rest.ReloadResult, failure error) error {
	if a.server == nil {
		return nil
	}
	entry := api.NewAuditEntry(caller, httpapi.RouteReload.Action, a.cfg.Name)
	entry.Detail = strings.Join(result.Reloaded, ", ")
	if failure != nil {
		entry.Error = api.CodeOf(failure)
	}
	ctx, cancel := context.WithTimeout(ctx, reloadAuditTimeout)
	defer cancel()
	err := a.server.RecordAccess(ctx, entry)
	if err != nil && caller.Owner {
		a.logger.Warn("failed to record the reload in the audit log", "error", err)
		return nil
	}
	return err
}
