package command

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/cli"
)

// maxHeldLogBytes limits the memory for the results that wait to be merged with those of another name.
const maxHeldLogBytes = 256 << 20

// searchLogs prints the lines that a search finds. Notices about missing lines come last, so that they stay visible.
func searchLogs(ctx context.Context, cluster api.Cluster, targets []logTarget, q api.LogSearch, out *logPrinter) error {
	entries, err := searchAll(ctx, cluster, targets, q)
	if err != nil {
		return err
	}
	var notices []string
	for e := range entries {
		if e.Notice == string(logmerge.NoticeFailed) {
			err = logmerge.ErrIncomplete
		}
		if e.Notice != "" {
			notices = append(notices, e.Message)
			continue
		}
		if err := out.entry(e); err != nil {
			return err
		}
	}
	for i, notice := range notices {
		if slices.Index(notices, notice) == i { // Each name's search reports a node that doesn't answer.
			fmt.Fprintln(out.Stderr, "Warning: "+cli.Printable(notice))
		}
	}
	return err
}

// searchAll merges the searches of all targets. Servers only run a few searches of a caller at once, so open ones could
// wait for each other. It therefore reads all but the last to their end.
func searchAll(ctx context.Context, cluster api.Cluster, targets []logTarget,
	q api.LogSearch) (iter.Seq[api.LogEntry], error) {
	const entryBytes = 256 // besides the text
	var parts []logmerge.Found
	heldBytes := 0
	for i, t := range targets {
		q.Task = t.task
		entries, err := cluster.SearchLogs(ctx, t.job, q)
		if err != nil || len(targets) == 1 {
			return entries, err
		}
		if i < len(targets)-1 {
			var held []api.LogEntry
			for e := range entries {
				held = append(held, e)
				heldBytes += entryBytes + len(e.Text)
				if heldBytes > maxHeldLogBytes {
					return nil, errors.New("too many lines to merge: choose a shorter time, or one name")
				}
			}
			entries = slices.Values(held)
		}
		parts = append(parts, logmerge.Found{Entries: entries})
	}
	return logmerge.Merge(parts, q), nil
}
