//go:build !linux

package web

import "time"

// On other systems, only keep-alive probes and the response timeout detect a dead machine.

func (s *socket) unanswered() int { return 0 }

func (s *socket) setUserTimeout(time.Duration) {}
