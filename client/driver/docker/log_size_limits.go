package docker

import (
	"bytes"
	"encoding/json"
	"strconv"
)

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

// DetectRotation implements driver.SilentRotator. The engine deletes nothing before all files but one are full.
func (d *Driver) DetectRotation(config map[string]any) func(record []byte) bool {
	o, err := parseOptions(config)
	if err != nil {
		return nil
	}
	room := o.logMaxSize * (o.logMaxFiles - 1)
	return func(record []byte) bool {
		room -= storedSize(record)
		return room <= 0
	}
}

// storedSize returns at least the bytes that a record takes in the engine's file.
func storedSize(record []byte) int64 {
	const envelope = `{"log":,"stream":"stdout","time":"2006-01-02T15:04:05.000000000Z"}` + "\r\n"
	quoted, _ := json.Marshal(string(record)) // A string can always be encoded.
	// The engine has replaced each invalid byte with an escape, which is three bytes longer than its character.
	return int64(len(envelope) + len(quoted) + 3*bytes.Count(quoted, []byte("\ufffd")) + 1)
}
