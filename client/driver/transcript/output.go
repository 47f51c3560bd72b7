package transcript

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const outputPrefix, outputSuffix = "output-", ".log"

func outputName(n int) string { return fmt.Sprintf("%s%06d%s", outputPrefix, n, outputSuffix) }

// Writer writes an instance's output to a set of rotating log files. It is safe for concurrent use.
type Writer struct {
	dir   *os.Root
	size  int // maximum size of a file in bytes
	files int // maximum number of files

	mu      sync.Mutex
	number  int // sequence number of the file being written
	written int
	file    *os.File
	encoder encoder
	buffer  []byte
	stream  Stream    // the stream of the previous write
	at      time.Time // the timestamp of the previous write
}

// NewWriter creates the first file in dir. The caller must keep dir open until Close.
func NewWriter(dir *os.Root, size, files int) (*Writer, error) {
	w := &Writer{dir: dir, size: size, files: files}
	if err := w.next(); err != nil {
		return nil, err
	}
	return w, nil
}

func (w *Writer) next() error {
	f, err := w.dir.OpenFile(outputName(w.number+1), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("failed to create log file: %w", err)
	}
	if w.file != nil {
		// Ignore the error. If the disk is full, the next Write will report it.
		_, _ = w.file.WriteString(continuedLine)
		w.file.Close()
	}
	w.file = f
	w.written = 0
	w.encoder = encoder{}
	w.number++
	if old := w.number - w.files; old > 0 {
		if err := w.dir.Remove(outputName(old)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("failed to delete old log file: %w", err)
		}
	}
	return nil
}

// Write appends p to the log, tagged with the stream and the current time. The Writer remains usable after an error
// such as a full disk.
func (w *Writer) Write(s Stream, p []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.written >= w.size {
		if err := w.next(); err != nil {
			return err
		}
	}
	w.buffer = w.buffer[:0]
	// To save space, a stream's writes share a timestamp for up to a millisecond. It is not rounded, because other
	// instances would then have the same timestamps, and Loki would drop their identical lines as duplicates.
	if now := time.Now(); s != w.stream || now.Sub(w.at) >= time.Millisecond {
		w.stream, w.at = s, now
	}
	err := Split(s, w.at, p, func(r Record) error {
		w.buffer = w.encoder.append(w.buffer, r)
		return nil
	})
	if err != nil {
		return err
	}
	n, err := w.file.Write(w.buffer)
	w.written += n
	if err != nil {
		w.written = w.size // part of a record may have been written, so continue in a new file
		return fmt.Errorf("failed to write output: %w", err)
	}
	return nil
}

func (w *Writer) Close() error { return w.file.Close() }

// Output reads the files produced by a Writer, even while they are still being written.
type Output struct {
	dir    string
	number int // sequence number of the file being read
	file   *os.File
	reader *Reader
}

// OpenOutput returns an Output that starts with the oldest file in dir.
func OpenOutput(dir string) *Output { return &Output{dir: dir} }

// Each calls fn for every record written since the previous call. Files lost to rotation are reported as a Gap record.
func (o *Output) Each(fn func(Record) error) error {
	for {
		if o.reader != nil {
			if err := o.drain(fn); err != nil {
				return err
			}
		}
		next, err := o.newer()
		if err != nil || next == 0 {
			return err
		}
		// More data may have been appended to the open file before it was rotated. The file is complete now, so read
		// the remainder.
		if o.reader != nil {
			if err := o.drain(fn); err != nil {
				return err
			}
			o.file.Close()
			o.reader = nil
		}
		f, err := os.Open(filepath.Join(o.dir, outputName(next)))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the file was deleted in the meantime, but there is a newer one
		}
		if err != nil {
			return fmt.Errorf("failed to open log file: %w", err)
		}
		skipped := next > o.number+1
		o.file, o.reader, o.number = f, NewReader(f), next
		if skipped {
			if err := fn(Record{Stream: Gap}); err != nil {
				return err
			}
		}
	}
}

// Incomplete reports whether reading stopped early because the directory was deleted.
func (o *Output) Incomplete() bool { return o.reader == nil || o.reader.continued }

func (o *Output) drain(fn func(Record) error) error {
	for {
		r, err := o.reader.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := fn(r); err != nil {
			return err
		}
	}
}

// newer returns the sequence number of the next existing log file after the current one, or 0 if there is none.
func (o *Output) newer() (int, error) {
	numbers, err := outputNumbers(o.dir)
	for _, n := range numbers {
		if n > o.number {
			return n, nil
		}
	}
	return 0, err
}

// outputNumbers returns the sequence numbers of the log files in dir, in ascending order.
func outputNumbers(dir string) ([]int, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to list log files: %w", err)
	}
	var numbers []int
	for _, e := range entries {
		middle := strings.TrimSuffix(strings.TrimPrefix(e.Name(), outputPrefix), outputSuffix)
		if n, err := strconv.Atoi(middle); err == nil && e.Name() == outputName(n) {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// RotatedAt returns when a Writer finished the nth file before its current one, or zero if there is no such file.
func RotatedAt(dir string, n int) (time.Time, error) {
	numbers, err := outputNumbers(dir)
	if len(numbers) <= n {
		return time.Time{}, err
	}
	info, err := os.Stat(filepath.Join(dir, outputName(numbers[len(numbers)-1-n])))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

func (o *Output) Close() error {
	if o.file == nil {
		return nil
	}
	return o.file.Close()
}
