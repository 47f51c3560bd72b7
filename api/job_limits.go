package api

import "time"

// Job limits. They are high enough for real workloads but low enough to protect the servers.
const (
	MaxSourceBytes     = 1 << 20 // maximum size of a submission's HCL source or JSON body
	MaxTaskInstances   = 100_000 // maximum number of instances per task
	MaxJobTasks        = 256     // maximum number of tasks in a job
	MaxNameLength      = 63      // job, task and port names must be DNS labels
	MaxJobRoutes       = 300     // routes and exposed ports per job; every edge node stores all of them
	MinPriority        = 1
	MaxPriority        = 100
	MaxExplanationSize = 4 << 10
	MinMemory          = 6 // Docker requires at least 6 MiB.
)

// Limits for individual values. They are far higher than any real job needs.
const (
	maxText       = 4 << 10  // length of a command, argument or path
	maxValue      = 64 << 10 // length of an environment variable's value
	maxKey        = 256
	maxEntries    = 1024 // number of entries in a map or list
	maxImageName  = 512
	maxResource   = 1 << 31 // in thousandths of a core or MiB
	maxTimeout    = 24 * time.Hour
	maxRun        = year
	minInterval   = time.Second
	maxPercentage = 100

	maxRouteHeaders = 8 << 10 // bytes; many web servers reject larger headers
)
