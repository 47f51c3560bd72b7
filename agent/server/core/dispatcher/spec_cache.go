package dispatcher

import (
	"sync"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
)

// specCache caches encoded job versions so that every node running a given version receives the same bytes.
type specCache struct {
	encode func(*api.Job) ([]byte, error)

	mu    sync.Mutex
	specs map[specKey]rpc.JobSpec
	bytes int
	kept  int // the number of specs after the last dropDeleted
}

type specKey struct {
	job     string
	version uint64
	// These tell apart jobs with the same name and version, as there can be after a snapshot restore.
	created uint64
	epoch   uint32
}

// maxSpecCacheBytes is the maximum cache size. When the cache fills up, it is cleared and versions are re-encoded on
// demand.
const maxSpecCacheBytes = 64 << 20

func newSpecCache(encode func(*api.Job) ([]byte, error)) *specCache {
	return &specCache{encode: encode, specs: make(map[specKey]rpc.JobSpec)}
}

func (c *specCache) get(snapshot *fsm.Snapshot, name string, version uint64) (rpc.JobSpec, error) {
	job := snapshot.JobVersion(name, version)
	if job == nil {
		return rpc.JobSpec{}, api.Errorf(api.CodeInternal, "version %d of job %s was deleted while still in use",
			version, name)
	}
	key := specKey{name, version, job.CreateIndex, snapshot.Epoch()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if spec, ok := c.specs[key]; ok {
		return spec, nil
	}
	plain := *job
	plain.Source = nil // nodes do not need the source, which can be large
	body, err := c.encode(&plain)
	if err != nil {
		return rpc.JobSpec{}, err
	}
	c.dropDeleted(snapshot)
	c.bytes += len(body)
	if c.bytes > maxSpecCacheBytes {
		clear(c.specs)
		c.bytes = len(body)
		c.kept = 0
	}
	spec := rpc.JobSpec{Job: name, Version: version, Body: body}
	c.specs[key] = spec
	return spec, nil
}

// dropDeleted forgets the versions that no longer exist, because every run and every preview has a new name. It reads
// all specs, so it waits until they have doubled.
func (c *specCache) dropDeleted(snapshot *fsm.Snapshot) {
	if len(c.specs) <= 2*c.kept {
		return
	}
	for key, spec := range c.specs {
		if snapshot.JobVersion(key.job, key.version) == nil {
			delete(c.specs, key)
			c.bytes -= len(spec.Body)
		}
	}
	c.kept = len(c.specs)
}
