package auditlog

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"cube/api"
)

// Search returns the entries that match q, up to the given sequence number. q.Limit must be set.
func (l Layout) Search(ctx context.Context, q api.AuditQuery, last uint64) (*api.AuditPage, error) {
	first := l.oldestAvailable(last)
	order := slices.Backward[[]string]
	if q.After != nil {
		if *q.After < first-1 {
			return nil, api.Errorf(api.CodeTooOld, "audit entries up to %d have been deleted", first-1)
		}
		first = min(*q.After, last) + 1
		order = slices.All[[]string]
	}
	var files []uint64
	for file := l.fileOf(first); file <= last; file += l.PerFile {
		files = append(files, file)
	}
	page := &api.AuditPage{Entries: []api.AuditEntry{}}
	if q.After == nil {
		slices.Reverse(files)
		defer func() { slices.Reverse(page.Entries) }()
	}
	for _, file := range files {
		lines, err := l.lines(file)
		if err != nil {
			return nil, err
		}
		damaged := uint64(len(lines)) < min(l.PerFile, last-file+1)
		done := ctx.Err() != nil
		for _, line := range order(lines) {
			e, ok := api.ParseAuditLine(line)
			switch {
			case !ok:
				damaged = true
			case e.Seq >= first && e.Seq <= last && q.Matches(&e):
				done = !addEntry(page, e, q.Limit)
			case q.After == nil:
				done = e.At.Before(q.Since)
			}
			if done {
				break
			}
		}
		if damaged {
			page.Warnings = append(page.Warnings,
				fmt.Sprintf("%s has missing or modified entries: run 'cube audit verify'", filepath.Base(l.path(file))))
		}
		if done || ctx.Err() != nil {
			break
		}
	}
	return page, ctx.Err()
}

func addEntry(page *api.AuditPage, e api.AuditEntry, limit int) (added bool) {
	page.More = len(page.Entries) == limit
	if !page.More {
		page.Entries = append(page.Entries, e)
	}
	return !page.More
}

// LinesAfter returns the first run of valid, consecutive lines after the given Seq, up to about maxBytes.
func (l Layout) LinesAfter(after uint64, maxBytes int) (out []string, err error) {
	files, err := l.files()
	for _, file := range files {
		if file < l.fileOf(after+1) {
			continue
		}
		lines, err := l.lines(file)
		if err != nil {
			return nil, err
		}
		var last api.AuditHead
		for _, line := range lines {
			e, ok := api.ParseAuditLine(line)
			if !ok || e.Seq <= after {
				continue
			}
			consecutive := e.Seq == last.Seq+1 && e.Prev == last.Hash
			endsRun := maxBytes <= 0 || !consecutive
			if len(out) > 0 && endsRun {
				break
			}
			out = append(out, line)
			last = e.Head()
			maxBytes -= len(line)
		}
		if len(out) > 0 {
			break
		}
	}
	return out, err
}
