package agent

import (
	"context"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/httpapi"
	"cube/api"
	"cube/api/rest"
	"cube/client/core/device"
	"cube/client/core/fingerprint"
	"cube/client/storage/volumestore"
)

// reloadAuditTimeout is long enough for an election, but keeps a reload from hanging if the cluster has lost quorum or
// a disk has stalled.
const reloadAuditTimeout = 5 * time.Second

// Reload rereads the configuration in response to a signal, applies the reloadable keys, and logs the outcome. If the
// configuration is invalid, no changes are applied. Reload is safe for concurrent use.
func (a *Agent) Reload(ctx context.Context) {
	caller := api.Caller{Name: "SIGHUP", From: a.cfg.Name, Owner: true}
	_, _ = a.reload(ctx, caller) // The outcome has been logged.
}

func (a *Agent) reload(ctx context.Context, caller api.Caller) (rest.ReloadResult, error) {
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()
	next, result, err := a.reloader.Plan()
	auditErr := a.auditReload(ctx, caller, result, err) // A failed reload is audited too.
	if err == nil {
		err = auditErr
	}
	if err != nil {
		a.logger.Error("failed to reload the configuration, nothing was changed", "by", caller.Name, "error", err)
		return rest.ReloadResult{}, err
	}
	a.reloader.Apply(next, reloadTarget{a})
	a.logger.Info("reloaded the configuration", "by", caller.Name, "changed", strings.Join(result.Reloaded, ","))
	for _, key := range result.NeedsRestart {
		a.logger.Warn(key + ": needs a restart")
	}
	return result, nil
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
	err := a.server.Audit.RecordAccess(ctx, entry)
	if err != nil && caller.Owner {
		a.logger.Warn("failed to record the reload in the audit log", "error", err)
		return nil
	}
	return err
}

// reloadTarget implements config.Target.
type reloadTarget struct{ *Agent }

func (a reloadTarget) ApplyLogs(c *config.Config) {
	a.client.SetLogShipping(c.Client.Logs)
	a.client.SetLogLimits(c.Client.LogLimits)
}

func (a reloadTarget) ApplyLogLevel(c *config.Config) {
	a.logger.SetLevel(hclog.LevelFromString(c.LogLevel))
}

// ApplyNodeSettings updates all of the node's registered settings at once, so that the servers see a single change.
func (a reloadTarget) ApplyNodeSettings(c *config.Config) {
	// LoadConfig has already validated the devices and volumes.
	devices, _ := device.Static(c.Client.Devices)
	volumes, shared, _ := volumestore.Static(c.Client.Volumes)
	a.devices.Store(&device.Finder{Root: "/", Static: devices})
	a.hostPaths.SetShared(shared)
	a.volumes.SetStatic(volumes)
	a.client.SetNodeSettings(fingerprint.Settings{Meta: c.Client.Meta, Reserved: c.Client.Reserved,
		Access: c.Client.Access})
}
