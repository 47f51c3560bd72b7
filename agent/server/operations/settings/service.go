// Package settings shows and changes the cluster's settings. The subsystems that use them read them from the state,
// with keyring.Service.Settings and loop.Follower.
package settings

import (
	"cmp"
	"context"
	"strings"
	"time"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// tryTimeout limits the trial of all settings, for which a person is waiting.
const tryTimeout = 2 * time.Minute

// Subsystem is a part of the server that has settings.
type Subsystem interface {
	// TrySettings returns an error if what has changed from old to next doesn't work. It names the block, and never
	// quotes a credential. While the cluster is on hold, it must change nothing outside of the cluster.
	TrySettings(ctx context.Context, old, next *api.Settings) error
}

// Service implements api.ClusterSettings. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	keyring    *keyring.Service
	audit      *audit.Service
	subsystems []Subsystem
}

// New returns the service. It tries the subsystems' settings in the given order.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, subsystems ...Subsystem) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, subsystems: subsystems}
}

// Settings implements api.ClusterSettings. A credential that can't be decrypted is left out.
func (s *Service) Settings(ctx context.Context, q api.Query) (*api.Settings, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.Settings]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableSettings}),
		Get: func(snapshot *fsm.Snapshot) (*api.Settings, error) {
			return s.keyring.Settings(snapshot).Redacted(), nil
		},
	})
}

// change is a validated request for new settings.
type change struct {
	api.SettingsChange
	old, next *api.Settings // decrypted
	command   *fsm.SetSettings
}

func (s *Service) prepare(ctx context.Context, next api.Settings) (*change, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	snapshot := s.replica.Snapshot()
	if err := s.replica.VerifyLeadership(ctx, l); err != nil {
		return nil, err
	}
	c := &change{old: s.keyring.Settings(snapshot), next: &next}
	if err := next.Complete(c.old); err != nil {
		return nil, err
	}
	c.Blocks = api.DiffSettings(c.old, c.next)
	c.FirstStore = len(c.old.Backups) == 0 && len(c.next.Backups) > 0
	c.CheckIndex = snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableSettings})
	c.command = &fsm.SetSettings{Settings: *keyring.SealSettings(key, c.next), IfIndex: c.CheckIndex}
	return c, nil
}

// refusal returns why the state wouldn't take the change, or nil.
func (s *Service) refusal(c *change, consent api.Consent) error {
	_, err := s.replica.Machine().Judge(&fsm.Command{At: s.replica.Now(), Body: c.command},
		fsm.Clearance{Consent: consent})
	return err
}

// PlanSettings implements api.ClusterSettings.
func (s *Service) PlanSettings(ctx context.Context, next api.Settings) (*api.SettingsChange, error) {
	c, err := s.prepare(ctx, next)
	if err != nil {
		return nil, err
	}
	err = s.refusal(c, api.Consent{})
	c.Losses = api.LossesOf(err)
	if err != nil && len(c.Losses) == 0 {
		return nil, err
	}
	for i := range c.Losses {
		c.Losses[i].Message = wording.Loss(&c.Losses[i])
	}
	return &c.SettingsChange, nil
}

// ApplySettings implements api.ClusterSettings.
func (s *Service) ApplySettings(ctx context.Context, r api.SettingsRequest,
	w api.WriteMeta) (*api.SettingsChange, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	c, err := s.prepare(ctx, r.Settings)
	if err != nil {
		return nil, err
	}
	if len(c.Blocks) == 0 {
		return &c.SettingsChange, nil
	}
	c.command.IfIndex = cmp.Or(r.CheckIndex, c.CheckIndex)
	w = auditlog.About(w, "", describe(c.Blocks))
	if s.refusal(c, w.Consent) == nil { // Otherwise, Apply explains and audits the refusal.
		if err := s.try(ctx, c); err != nil {
			s.audit.RecordFailure(ctx, w.Audit, err)
			return nil, err
		}
	}
	// A retry finds nothing left to change.
	if _, err := s.replica.Apply(c.command, replica.WithoutRequestID(w)); err != nil {
		return nil, err
	}
	return &c.SettingsChange, nil
}

func (s *Service) try(ctx context.Context, c *change) error {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	for _, subsystem := range s.subsystems {
		if err := subsystem.TrySettings(ctx, c.old, c.next); err != nil {
			return api.Errorf(api.CodeInvalid, "%s. Nothing was changed", strings.TrimSuffix(err.Error(), "."))
		}
	}
	return nil
}

// describe names the blocks and keys that change, without their values.
func describe(blocks []*api.Diff) string {
	var parts []string
	for _, d := range blocks {
		var keys []string
		for _, f := range d.Fields {
			keys = append(keys, f.Name)
		}
		if len(d.Blocks) > 0 {
			keys = append(keys, describe(d.Blocks))
		}
		name := d.Name
		if d.Block == "backup" && name == "" { // A store that is added or removed has its address in the first field.
			name = d.Fields[0].Old + d.Fields[0].New
		}
		head := strings.TrimSpace(string(d.Kind) + " " + d.Block + " " + name)
		parts = append(parts, head+" ("+strings.Join(keys, ", ")+")")
	}
	return strings.Join(parts, ", ")
}
