package web

import (
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"
)

const logInterval = 10 * time.Second

// limitedLog writes each message at most once per logInterval, so that clients can't fill the disk.
type limitedLog struct {
	logger hclog.Logger

	mu       sync.Mutex
	messages map[string]*logHistory
}

type logHistory struct {
	throttle   rate.Sometimes
	suppressed int
}

// log writes a rate-limited message. The message must be constant; pass variable data in args.
func (l *limitedLog) log(level hclog.Level, message string, args ...any) {
	l.mu.Lock()
	if l.messages == nil {
		l.messages = map[string]*logHistory{}
	}
	h := l.messages[message]
	if h == nil {
		h = &logHistory{throttle: rate.Sometimes{Interval: logInterval}}
		l.messages[message] = h
	}
	due := false
	h.throttle.Do(func() { due = true }) // Write outside the locks, so that a slow disk only delays this request.
	if !due {
		h.suppressed++
		l.mu.Unlock()
		return
	}
	if h.suppressed > 0 {
		args = append(args, "suppressed", h.suppressed)
	}
	h.suppressed = 0
	l.mu.Unlock()
	l.logger.Log(level, message, args...)
}

// Write handles error log output from net/http. On a public address, most entries are caused by port scanners.
func (l *limitedLog) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	switch {
	case strings.HasPrefix(line, "http: panic"), strings.HasPrefix(line, "http2: panic"):
		l.log(hclog.Error, "panic while serving a request", "error", line)
	case strings.HasPrefix(line, "http: Accept"):
		l.log(hclog.Warn, "failed to accept a connection", "error", line)
	default:
		l.log(hclog.Debug, "connection failed", "error", line)
	}
	return len(p), nil
}
