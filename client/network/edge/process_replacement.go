package edge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"strings"
	"syscall"

	"cube/api/reason"
	"cube/api/wording"
)

// ensureProcess starts a process unless an up-to-date one is running. If the start fails, any outdated process keeps
// serving.
func (s *Supervisor) ensureProcess(ctx context.Context) {
	s.updating.Lock()
	defer s.updating.Unlock()
	s.sending.Lock()
	defer s.sending.Unlock()
	s.mu.Lock()
	old, table, oldProblem := s.status, s.table, s.startProblem
	s.mu.Unlock()
	in := startup{Settings: s.cfg.Settings, Build: s.build, Table: table}
	in.Settings.Network = table.network().Network
	if s.current != nil && old.Settings.Network != in.Settings.Network {
		s.stopOutdated()
		s.current.conn.Close()
		s.current = nil
	}
	in.Block = s.claimBlock(in.Settings.Network)
	var err error
	failure := reason.EdgeNotStarted
	switch {
	case s.current == nil:
		hasWork := in.Block.IsValid() || s.cfg.Ingress.Enabled
		if hasWork {
			all := maps.Clone(s.listeners)
			maps.Copy(all, s.held)
			err = s.start(ctx, in, all)
		}
	case old.Stopping:
		err = s.replace(ctx, in)
	case old.differsFrom(&in):
		failure = reason.EdgeNotReplaced
		in.RequireNames = old.DNS.IsValid()
		err = s.replace(ctx, in)
	}
	s.holdNameSockets()
	var problem reason.Reason
	if err != nil {
		problem = failure.New(err, s.LogPath())
		if problem != oldProblem {
			s.log.Error(wording.Reason(problem))
		}
	}
	s.change(func() {
		s.startProblem = problem
		s.switching = false
		s.running = s.current != nil
	})
	s.resubscribed.Notify()
}

// differsFrom reports whether the running process has another build, other settings or another block than a new one.
func (s *status) differsFrom(in *startup) bool {
	if s.Build != in.Build || !reflect.DeepEqual(s.Settings, in.Settings) {
		return true
	}
	return in.Block.IsValid() && !in.Block.Contains(s.DNS)
}

// holdNameSockets keeps the sockets for DNS and service addresses open in the agent. If the process crashes, queries
// wait in the kernel for its successor. A lost query would stall its resolver for five seconds.
func (s *Supervisor) holdNameSockets() {
	s.held.close()
	if s.current == nil {
		return
	}
	s.held = socketFiles{}
	_ = fetchSockets(s.cfg.Dir, s.held) // The next process opens those that are missing.
	for key, f := range s.held {
		if !strings.HasPrefix(key, "dns/") && !strings.HasPrefix(key, "names/") {
			f.Close()
			delete(s.held, key)
		}
	}
}

// stopOutdated stops a process that has the wrong block. If it were replaced, it would leave its rules behind.
func (s *Supervisor) stopOutdated() {
	s.log.Info("stopping the edge process to change its addresses")
	if _, err := Stop(s.cfg.Dir); err != nil {
		s.log.Error("failed to stop the edge process", "error", err)
	}
}

// replace starts a process that shares the listening sockets of the current one.
func (s *Supervisor) replace(ctx context.Context, in startup) error {
	if in.RequireNames && !in.Block.IsValid() {
		return errors.New("no virtual IP addresses are available for service discovery")
	}
	running := socketFiles{}
	defer running.close()
	if err := fetchSockets(s.cfg.Dir, running); err != nil {
		return err
	}
	all := maps.Clone(s.listeners)
	for key, f := range running {
		if name, _, _ := strings.Cut(key, " "); name != schemeHTTP && name != schemeHTTPS {
			all[key] = f
		}
	}
	return s.start(ctx, in, all)
}

// buildID identifies a binary. Hashing the file would slow down every start, so a cheaper ID is used. At worst, the
// process is replaced unnecessarily, which is harmless.
func buildID(executable string) (string, error) {
	info, err := os.Stat(executable)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(info.Sys().(*syscall.Stat_t).Ino, info.Size(), info.ModTime().UnixNano()), nil
}
