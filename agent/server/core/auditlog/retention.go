package auditlog

import (
	"errors"
	"os"
	"time"
)

// entriesPerFile keeps each file at about 3 MiB, which is small enough to read into memory.
const entriesPerFile = 10_000

// EntriesLayout returns the layout of the replicated audit log in dir. It keeps the latest million entries, and every
// file for at least 30 days.
func EntriesLayout(dir string) Layout {
	return Layout{Dir: dir, Name: "audit", PerFile: entriesPerFile, Keep: 100, MinAge: 30 * 24 * time.Hour}
}

// RefusalsLayout returns the layout of a server's denied requests in dir. It keeps the latest 100,000 entries.
func RefusalsLayout(dir string) Layout {
	return Layout{Dir: dir, Name: "denied", PerFile: entriesPerFile, Keep: 10}
}

// Oldest takes the last entry's Seq and returns the oldest Seq that must still be retained.
func (l Layout) Oldest(last uint64) uint64 {
	file := l.fileOf(last)
	return file - min(file-1, l.Keep*l.PerFile)
}

// recent reports whether a file exists and is protected by MinAge.
func (l Layout) recent(file uint64) bool {
	info, err := os.Stat(l.path(file))
	now := time.Now
	if l.Now != nil {
		now = l.Now
	}
	return err == nil && l.MinAge > 0 && now().Sub(info.ModTime()) < l.MinAge
}

// oldestAvailable is like Oldest, but includes the files that are protected by MinAge.
func (l Layout) oldestAvailable(last uint64) uint64 {
	file := l.Oldest(last)
	for file > 1 && l.recent(file-l.PerFile) {
		file -= l.PerFile
	}
	return file
}

// prune deletes old files. It keeps one extra file, because a verification may be about to read that file.
func (w *Writer) prune() error {
	files, err := w.files()
	for _, file := range files {
		if file+w.PerFile < w.Oldest(w.head.Seq) && !w.recent(file) {
			err = errors.Join(err, os.Remove(w.path(file)))
		}
	}
	return err
}
