package diskpressure

import "context"

// BuildCacheOnDataDisk returns how many bytes pruning the engine's build cache would free on the disk of the data
// directory. It returns 0 if the engine doesn't say before ctx is done.
func (w *Watcher) BuildCacheOnDataDisk(ctx context.Context) int64 {
	engine := w.cfg.Drivers.DiskUser()
	if engine == nil || w.cfg.Dir == nil {
		return 0
	}
	dirs, err := engine.DataDirs(ctx)
	if err != nil || !w.onSameDisk(dirs[0], w.cfg.Dir.Path()) {
		return 0
	}
	return w.buildCache(ctx)
}

func (w *Watcher) onSameDisk(a, b string) bool {
	first, err := w.cfg.SpaceOf(a)
	if err != nil {
		return false
	}
	second, err := w.cfg.SpaceOf(b)
	return err == nil && first.Device == second.Device
}

// buildCache returns the size of the engine's build cache, or 0 if that is unknown.
func (w *Watcher) buildCache(ctx context.Context) int64 {
	engine := w.cfg.Drivers.DiskUser()
	if engine == nil {
		return 0
	}
	size, err := engine.BuildCacheSize(ctx)
	if err != nil {
		w.cfg.Log.Warn("failed to measure the build cache on a disk that is almost full", "error", err)
		return 0
	}
	return size
}
