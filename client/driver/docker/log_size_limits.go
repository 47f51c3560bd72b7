package docker

import "strconv"

// Default limits for a container's log.
const (
	logFileSize = 10 * mib // logFileSize and logFiles together limit the disk space used by a service's logs.
	logFiles    = 2        // keep the previous file on rotation so that there is always some history
)

// logConfig returns the options for the engine's json-file log driver.
func (o *options) logConfig() map[string]string {
	return map[string]string{"max-size": strconv.FormatInt(o.logMaxSize, 10),
		"max-file": strconv.FormatInt(o.logMaxFiles, 10)}
}
