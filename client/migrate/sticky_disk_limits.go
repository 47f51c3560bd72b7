package migrate

import "time"

const (
	// maxBytes is the maximum size of a directory that can be migrated. The limit exists because the data is streamed
	// through the servers. Larger databases can usually rely on their own replication instead.
	maxBytes = 16 << 30
	// maxEntries limits the number of files in a migration to bound memory usage.
	maxEntries = 1_000_000
	// retryTimeout is how long to retry while the other node is unreachable. This is long enough for an agent or server
	// to restart.
	retryTimeout = time.Minute
	// maxBreaks is how many attempts may break without getting further than an earlier one.
	maxBreaks = 5
	// retryDelay is the delay between attempts.
	retryDelay = 2 * time.Second
	// idleTimeout is how long a transfer may stall before it is aborted.
	idleTimeout = 30 * time.Second
)
