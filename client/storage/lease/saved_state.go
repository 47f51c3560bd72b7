package lease

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"cube/internal/lib/atomicfile"
	"cube/internal/lib/signal"
	"cube/internal/protocol/lease"
)

const stateFile = "leases.json"

// savedState keeps the writers from starting after a boot, until their leases have been renewed.
type savedState struct {
	Member    string // the IDs of the cluster and the node
	Version   lease.Version
	Voters    []string
	Addresses []string
	Enforced  []string // sorted
}

// load returns the zero value if the file is missing or damaged. The servers then say again what they rely on.
func load(dir string) (s savedState) {
	data, _ := os.ReadFile(filepath.Join(dir, stateFile))
	if json.Unmarshal(data, &s) != nil {
		return savedState{}
	}
	return s
}

func (k *Keeper) member() string {
	self := k.cfg.Credentials.Self()
	return self.Cluster + " " + self.ID
}

// keepSaved has a goroutine of its own, because a dead disk must not hold up a freeze.
func (k *Keeper) keepSaved(ctx context.Context) {
	for ctx.Err() == nil {
		changed := k.changed.Wait()
		if next, differs := k.unsaved(); differs {
			data, _ := json.Marshal(next) // can't fail
			if err := atomicfile.Write(filepath.Join(k.cfg.Dir, stateFile), data); err != nil {
				k.cfg.Log.Warn("failed to save the leases, retrying", "error", err)
			} else {
				k.mu.Lock()
				k.saved = next
				k.mu.Unlock()
			}
		}
		signal.Wait(ctx, changed, time.Time{})
	}
}

// unsaved returns what the file should hold. A later index alone is not worth a write.
func (k *Keeper) unsaved() (next savedState, differs bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	next = savedState{Member: k.member(), Version: k.latest.Version, Voters: k.latest.Voters,
		Addresses: k.latest.Addresses}
	for _, name := range slices.Sorted(maps.Keys(k.volumes)) {
		if k.volumes[name].enforced {
			next.Enforced = append(next.Enforced, name)
		}
	}
	sameServers := slices.Equal(next.Voters, k.saved.Voters) && slices.Equal(next.Addresses, k.saved.Addresses)
	return next, next.Member != k.saved.Member || !sameServers || !slices.Equal(next.Enforced, k.saved.Enforced)
}
