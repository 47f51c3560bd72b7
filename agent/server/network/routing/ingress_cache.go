package routing

import (
	"cube/fsm"
	"cube/internal/model"
)

type cachedIngress struct {
	epoch uint32
	*model.Ingress
}

// Ingress is like snapshot.Ingress, but only builds each version once. The result must not be modified.
func (c *Cache) Ingress(snapshot *fsm.Snapshot) *model.Ingress {
	version := snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableRoutes})
	cached := c.ingress.Load()
	if cached == nil || cached.epoch != snapshot.Epoch() || cached.Version != version {
		cached = &cachedIngress{snapshot.Epoch(), snapshot.Ingress()}
		c.ingress.Store(cached)
	}
	return cached.Ingress
}
