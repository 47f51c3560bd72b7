package edge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"cube/internal/lib/atomicfile"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// saveInterval limits disk writes on a busy cluster. The file is only needed if both the agent and the edge process
	// have died.
	saveInterval = 2 * time.Second
	tableLabel   = "edge routing table"
)

// savedTable holds the state that a new process needs to serve traffic before the first update from a server arrives.
// The agent keeps it in memory and on disk. The file is encrypted because it contains private keys.
type savedTable struct {
	Update  *rpc.RoutingUpdate // never modified in place; may be nil
	Network *networkState      // may be nil
}

// merge applies an update and drops any services that the node no longer subscribes to.
func (t *savedTable) merge(u *rpc.RoutingUpdate, followed []rpc.FollowedName) {
	old := cmp.Or(t.Update, &rpc.RoutingUpdate{})
	services := make(map[string]*model.Service, len(followed))
	for _, list := range [][]*model.Service{old.Services, u.Services} {
		for _, service := range list {
			if service != nil {
				services[service.Name] = service
			}
		}
	}
	merged := *u
	merged.Ingress = cmp.Or(u.Ingress, old.Ingress)
	merged.Certificates = cmp.Or(u.Certificates, old.Certificates)
	merged.Services = nil
	for _, name := range followed {
		if service := services[name.Name]; service != nil {
			merged.Services = append(merged.Services, service)
		}
	}
	t.Update = &merged
}

// dropIngress removes what only an edge node needs.
func (t *savedTable) dropIngress() {
	if t.Update != nil {
		u := *t.Update
		u.Ingress, u.Certificates = nil, nil
		t.Update = &u
	}
}

// loadTable restores the table from disk. If a saved table exists, containers may depend on the edge process.
//
// Without a saved table, the process must not start until the client has listed its programs. An earlier start would
// replace the rules that protect these programs.
func (s *Supervisor) loadTable() {
	defer func() { s.lacksMembers = s.table.Network == nil && !s.cfg.Dev }()
	content, err := os.ReadFile(filepath.Join(s.cfg.Dir, tableFile))
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	s.needed = true
	if err == nil {
		content, err = s.cfg.Key.Open(tableLabel, content)
	}
	if err == nil {
		err = json.Unmarshal(content, &s.table)
	}
	if err != nil {
		s.table = savedTable{}
		s.log.Warn("ignoring the saved routing table", "error", err)
	}
}

// saveTable writes the table to disk whenever it changes, and one last time when ctx is done.
func (s *Supervisor) saveTable(ctx context.Context) {
	var saved *savedTable
	failing := false
	for {
		changed := s.changed.Wait()
		last := ctx.Err() != nil
		s.mu.Lock()
		table, started := s.table, s.status != nil
		s.mu.Unlock()
		unsaved := saved == nil || *saved != table
		if started && unsaved {
			err := s.writeTable(table)
			if err == nil {
				saved = &table
			} else if !failing {
				s.log.Warn("failed to save the routing table", "error", err)
			}
			failing = err != nil
			signal.Pause(ctx, saveInterval)
		} else {
			signal.Wait(ctx, changed, time.Time{})
		}
		if last {
			return
		}
	}
}

func (s *Supervisor) writeTable(table savedTable) error {
	content, err := json.Marshal(table)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(s.cfg.Dir, tableFile), s.cfg.Key.Seal(tableLabel, content))
}
