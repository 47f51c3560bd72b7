package edge

import (
	"bytes"
	"os"
)

// maxLogSize is the size at which the older half of the log is discarded.
const maxLogSize = 4 << 20

// boundedLog writes to a file that is open for reading and appending. It trims the file in place instead of rotating
// it, because the same file receives crash reports from the runtime and the output of replaced processes.
type boundedLog struct{ file *os.File }

func (l boundedLog) Write(p []byte) (int, error) {
	if info, err := l.file.Stat(); err == nil && info.Size()+int64(len(p)) > maxLogSize {
		tail := make([]byte, min(info.Size(), maxLogSize/2))
		n, _ := l.file.ReadAt(tail, info.Size()-int64(len(tail))) // keep whatever can be read
		_, lines, _ := bytes.Cut(tail[:n], []byte("\n"))
		if err := l.file.Truncate(0); err != nil {
			return 0, err
		}
		if _, err := l.file.Write(lines); err != nil {
			return 0, err
		}
	}
	return l.file.Write(p)
}
