package history

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"cube/internal/lib/atomicfile"
	"cube/internal/protocol/rpc"
)

const (
	// MaxSeries limits the tasks, sidecars and routes that a node records.
	MaxSeries = 500
	// maxAppends makes a File rewrite itself once an hour.
	maxAppends = 360
)

// File is a Store that survives restarts. The file has a line for each series, followed by a line for each later call
// to Append. Appends aren't synced, so a power failure costs the last seconds. Only one goroutine may call Load and
// Append.
type File struct {
	Store
	Path    string
	appends int // left until the next rewrite
}

// line has either Key and Points, or Now and Batch.
type line struct {
	Key    rpc.SeriesKey `json:",omitzero"`
	Points *points       `json:",omitempty"`
	Now    int64         `json:",omitempty"`
	Batch  []rpc.Series  `json:",omitempty"`
}

// Load reads the file as far as it exists and is intact.
func (f *File) Load() {
	file, err := os.Open(f.Path)
	if err != nil {
		return
	}
	defer file.Close()
	saved := Store{series: map[rpc.SeriesKey]*points{}}
	in := json.NewDecoder(file)
	for {
		var l line
		if err := in.Decode(&l); err != nil {
			break
		}
		if l.Points != nil {
			saved.series[l.Key] = l.Points
		} else {
			saved.Add(l.Now, l.Batch, MaxSeries)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.series = saved.series
}

// Append is like Add. If it returns an error, the points are only in memory until the next call succeeds.
func (f *File) Append(now int64, batch []rpc.Series) error {
	f.Add(now, batch, MaxSeries)
	if f.appends == 0 {
		return f.rewrite()
	}
	f.appends--
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		err = errors.Join(json.NewEncoder(file).Encode(line{Now: now, Batch: batch}), file.Close())
	}
	if err != nil {
		f.appends = 0
	}
	return err
}

// rewrite needs no lock, because its caller is the only writer.
func (f *File) rewrite() error {
	err := atomicfile.Replace(f.Path, filepath.Dir(f.Path), func(file *os.File) error {
		out := json.NewEncoder(file)
		for key, all := range f.series {
			if err := out.Encode(line{Key: key, Points: all}); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		f.appends = maxAppends
	}
	return err
}
