package api

import (
	"time"
)

// LogRequest specifies which of an allocation's logs to read.
type LogRequest struct {
	Stream string // "stdout", "stderr", or "" for both in the order they were written
	Tail   int    // number of past lines to start with, or -1 for all
	Follow bool   // stream new lines until the allocation is terminal or the context is done
	// Since, if non-zero, filters out lines that started before this time, according to the node's clock. Lines with no
	// timestamp are always included.
	Since time.Time
	// Timestamps prefixes each line with a timestamp (see CutLogTime). If set, a partial line is held back until it is
	// complete, it exceeds MaxLogLine, or the instance exits.
	Timestamps bool
	// Part selects a sidecar or hook by name. If empty, the main container's logs are returned.
	Part string
	// Runs is set by client agents to follow an allocation across restarts. If nil, all runs are selected. This field
	// is not part of the HTTP API.
	Runs *LogRuns
	// Records requests output in the transcript package's format, which marks gaps and preserves the stream and
	// timestamp of each record. Client agents use it to ship logs, with Tail set to -1. This field is not part of the
	// HTTP API.
	Records bool
}

// LogRuns selects a range of an allocation's runs by run number. See driver.Key.Run.
type LogRuns struct {
	From, Before uint64
	// Resumed is set if the reader has been following earlier runs and therefore expects the full output of these runs.
	Resumed bool
}

// Contains reports whether r includes the given run.
func (r *LogRuns) Contains(run uint64) bool { return r == nil || r.From <= run && run < r.Before }
