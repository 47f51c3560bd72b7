package agent

import "path/filepath"

// privatePaths returns patterns for the directories that no volume may expose. A container that could reach a server's
// socket would be a cluster administrator, even through a read-only mount. The directories don't have to exist yet,
// because another agent may create them after the container has started.
func privatePaths(dataDir string) []string {
	paths := []string{
		"/run/cube", "/tmp/cube-[0-9]*", // sockets
		"/run/cube-files-*", "/dev/shm/cube-files-*", // secret files
		"/tmp/cube-dev-*",
	}
	dirs := []string{dataDir, systemDataDir}
	if dir, err := DefaultDataDir(); err == nil {
		dirs = append(dirs, dir)
	}
	for _, dir := range dirs {
		paths = append(paths, filepath.Join(dir, "server"), filepath.Join(dir, "client"))
	}
	return paths
}
