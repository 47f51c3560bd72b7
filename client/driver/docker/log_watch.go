package docker

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"cube/client/driver"
	"cube/client/driver/transcript"
)

// logCountInterval is how often a logWatch asks the engine, which costs far more than a look at a file.
const logCountInterval = 10 * time.Second

// logWatch follows the rotation of a container's log. It looks at the times of the engine's files, and never reads
// them. If it can't, for example without root, it counts the new output through the API.
type logWatch struct {
	driver    *Driver
	container string
	due       time.Time // see driver.LogWatch

	// The first call sets these.
	fileSize, files int64
	path            string // of the current file; "" if the output is counted

	cursor    logCursor
	counted   int64 // bytes since due
	countedAt time.Time
}

// WatchLog implements driver.LogWatcher.
func (d *Driver) WatchLog(h driver.Handle) driver.LogWatch {
	w := &logWatch{driver: d, container: h.Data}
	return w.poll
}

func (w *logWatch) poll(ctx context.Context) (time.Time, error) {
	if w.files == 0 {
		if err := w.inspect(ctx); err != nil {
			return time.Time{}, err
		}
	}
	if w.path == "" {
		err := w.count(ctx)
		return w.due, err
	}
	w.checkFiles()
	return w.due, nil
}

func (w *logWatch) inspect(ctx context.Context) error {
	c, err := w.driver.inspect(ctx, w.container)
	if err != nil {
		return err
	}
	config := c.HostConfig.LogConfig.Config
	if _, err := fmt.Sscan(config["max-size"]+" "+config["max-file"], &w.fileSize, &w.files); err != nil {
		return fmt.Errorf("failed to read the limits of the container's log: %w", err)
	}
	// A single file is emptied when it is full, so there is no rotation to wait for.
	if _, err := os.Stat(c.LogPath); err == nil && w.files > 1 {
		w.path = c.LogPath
	}
	return nil
}

// checkFiles makes a file due when it is halfway to its deletion.
func (w *logWatch) checkFiles() {
	rotated := w.path + "." + strconv.FormatInt(w.files/2, 10)
	for _, path := range []string{rotated, rotated + ".gz"} {
		if info, err := os.Stat(path); err == nil {
			w.due = info.ModTime()
			return
		}
	}
	// The first copy is early, while DetectRotation can still tell that nothing is missing.
	info, err := os.Stat(w.path)
	if err != nil {
		return
	}
	if w.due.IsZero() && info.Size() > w.fileSize/8 {
		w.due = info.ModTime()
	}
}

// count makes the output due each time that it has filled a sixth of the files.
func (w *logWatch) count(ctx context.Context) error {
	if time.Since(w.countedAt) < logCountInterval {
		return nil
	}
	w.countedAt = time.Now()
	limit := w.fileSize * w.files / 6
	return w.driver.pollLog(ctx, w.container, &w.cursor, 0, func(r transcript.Record) error {
		w.counted += storedSize(r.Text)
		if w.counted >= limit && r.Stream != transcript.Gap {
			w.counted = 0
			w.due = r.At
		}
		return nil
	})
}
