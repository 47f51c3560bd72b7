package migrate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"cube/api"
)

// Run creates the allocation's data directory if it does not exist, populating it from the most recent previous
// allocation that has data. If there is no such allocation, the directory is left empty.
//
// The returned note describes where the data came from or why it is missing. It is "" if there is nothing to report. If
// Run returns an error or the agent crashes, no incomplete data directory is left behind.
func (m *Migration) Run(ctx context.Context) (note api.Reason, err error) {
	data := DataDir(m.Dir)
	if _, err := os.Stat(data); err == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxTime)
	defer cancel()
	lost := api.Reason("")
	for _, p := range m.Previous {
		if p.Remote.Allocation == 0 {
			err := os.Rename(DataDir(p.Dir), data)
			if err == nil && lost != "" {
				lost = api.JoinReasons(lost, api.NewReason(api.ReasonOlderData))
			}
			if !errors.Is(err, fs.ErrNotExist) {
				return lost, err
			}
			continue
		}
		start := time.Now()
		got, err := m.fetch(ctx, p.Remote)
		switch {
		case err == nil:
			note = api.NewReason(api.ReasonDataFetched, p.Remote.NodeName, got.Bytes, formatDuration(time.Since(start)))
			if got.SkippedLinks > 0 {
				note = api.JoinReasons(note, api.NewReason(api.ReasonLinksSkipped, got.SkippedLinks))
			}
			return note, nil
		case api.CodeOf(err) == api.CodeNotFound:
			continue
		}
		switch {
		case errors.Is(ctx.Err(), context.Canceled):
			return "", err
		case m.Required:
			return "", fmt.Errorf("failed to fetch data from node %s: %w", p.Remote.NodeName, err)
		case lost == "":
			lost = api.NewReason(api.ReasonDataNotFetched, p.Remote.NodeName, err)
		}
	}
	if lost != "" {
		lost = api.JoinReasons(lost, api.NewReason(api.ReasonNoData))
	}
	return lost, EnsureDataDir(m.Dir, nil)
}

// formatDuration formats a duration, rounded to a tenth of a second.
func formatDuration(d time.Duration) string { return api.Brief(d.Round(100 * time.Millisecond)) }
