package raftnode

import (
	"errors"

	"github.com/hashicorp/go-hclog"
)

// quietLogger demotes Raft's info messages to debug level, since the server logs leader changes itself. Warnings and
// errors are unaffected.
type quietLogger struct{ hclog.Logger }

func quiet(l hclog.Logger) hclog.Logger { return quietLogger{l.Named("raft")} }

func (q quietLogger) Info(msg string, args ...any)  { q.Logger.Debug(msg, args...) }
func (q quietLogger) Debug(msg string, args ...any) { q.Logger.Trace(msg, args...) }

func (q quietLogger) With(args ...any) hclog.Logger { return quietLogger{q.Logger.With(args...)} }

// Error demotes errors about a full disk or an incompatible server to debug level, since those conditions are already
// logged elsewhere.
func (q quietLogger) Error(msg string, args ...any) {
	for _, arg := range args {
		err, ok := arg.(error)
		if !ok {
			continue
		}
		if isFull(err) || errors.Is(err, errIncompatible) {
			q.Logger.Debug(msg, args...)
			return
		}
	}
	q.Logger.Error(msg, args...)
}
