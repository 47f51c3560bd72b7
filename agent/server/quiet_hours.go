package server

import (
	"time"

	"cube/agent/server/loops"
	"cube/api"
	"cube/fsm"
)

// CheckQuietHours returns the error that SetQuietHours would return.
func CheckQuietHours(text string) error { return new(loops.QuietHours).Set(text) }

// SetQuietHours replaces the quiet hours, such as "mon-fri 08:00-20:00 Europe/Berlin", and takes effect immediately. An
// empty string disables them. If the text is invalid, it returns an error and changes nothing.
func (s *Server) SetQuietHours(text string) error { return s.quietHours.Set(text) }

// rebalanceStatus reports the latest rebalance, and whether automatic rebalancing is waiting for quiet hours to end.
func (s *Server) rebalanceStatus(snapshot *fsm.Snapshot) *api.RebalanceStatus {
	status := loops.RebalanceStatus(snapshot)
	if s.cfg.Policy.Rebalance != nil {
		status.QuietUntil = s.quietHours.End(time.Now())
	}
	return status
}
