package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cube/api"
	"cube/api/wording"
	"cube/internal/lib/atomicfile"
)

// modeFile holds the argument of the latest SetMode. It is ignored while the configuration decides.
const modeFile = "mode"

// inMode returns the settings of a node whose configuration doesn't say whether it is an edge.
func (in IngressSettings) inMode(mode api.EdgeMode) IngressSettings {
	in.Enabled = mode == api.EdgeModeOn || mode == api.EdgeModeLocal
	if mode == api.EdgeModeLocal {
		in.Bind = "127.0.0.1"
	}
	return in
}

func (s *Supervisor) loadMode() {
	s.configured = s.cfg.Ingress
	if s.cfg.Switchable {
		text, _ := os.ReadFile(filepath.Join(s.cfg.Dir, modeFile)) // most nodes have none
		s.mode = api.EdgeMode(text)
		s.cfg.Ingress = s.configured.inMode(s.mode)
	}
}

// Public reports whether the node is an edge for other machines.
func (s *Supervisor) Public() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.Ingress.Enabled && s.mode != api.EdgeModeLocal
}

// SetMode opens or closes the edge's ports, and waits until Run has replaced the process. The mode lasts across
// restarts. api.EdgeModeLocal is only a default, so it never overrides another mode.
func (s *Supervisor) SetMode(ctx context.Context, mode api.EdgeMode) (err error) {
	if !s.cfg.Switchable {
		if s.configured.Enabled == (mode != api.EdgeModeOff) {
			return nil
		}
		return api.Errorf(api.CodeConflict, "the agent was started with -edge=%t or an edge block, which takes precedence. Change that, and restart the agent", s.configured.Enabled)
	}
	if err := s.switchMode(mode); err != nil {
		return api.Errorf(api.CodeConflict, "%w", err)
	}
	s.waitFor(ctx, func() bool {
		if !s.switching && s.startProblem != "" {
			err = api.Errorf(api.CodeConflict, "%s", wording.Reason(s.startProblem))
		}
		return !s.switching
	})
	return cmp.Or(err, ctx.Err())
}

// switchMode changes nothing if it fails.
func (s *Supervisor) switchMode(mode api.EdgeMode) error {
	s.updating.Lock()
	defer s.updating.Unlock()
	if mode == s.mode {
		return nil
	}
	if mode == api.EdgeModeLocal && s.mode != "" { // The default never overrides another mode.
		return nil
	}
	next := &Supervisor{cfg: s.cfg, log: s.log, listeners: socketFiles{}, yielded: s.yielded}
	defer next.Close()
	next.cfg.Ingress = s.configured.inMode(mode)
	if next.cfg.Ingress.Enabled {
		if err := next.choosePorts(s.listeners); err != nil {
			return err
		}
	}
	if err := errors.Join(s.makeDir(), atomicfile.Write(filepath.Join(s.cfg.Dir, modeFile), []byte(mode))); err != nil {
		return fmt.Errorf("failed to save the edge mode: %w", err)
	}
	s.log.Info("changed the edge mode", "mode", mode)
	for _, note := range next.notes {
		s.log.Info(note)
	}
	s.listeners, next.listeners = next.listeners, s.listeners
	s.change(func() {
		s.mode = mode
		s.cfg.Ingress = next.cfg.Ingress
		s.needed = true
		s.switching = true
		if mode == api.EdgeModeOff {
			s.table.dropIngress()
		}
	})
	return nil
}
