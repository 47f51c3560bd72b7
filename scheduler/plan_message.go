package scheduler

import (
	"fmt"
	"runtime"
	"strings"

	"cube/api"
)

// maxMessage is the maximum size of JobPlan.Message in bytes, enough for a line or two of terminal output.
const maxMessage = 512

// report adds a reason to the plan's message.
func (c *reconciler) report(code api.ReasonCode, args ...any) {
	c.messages = append(c.messages, api.NewReason(code, args...))
}

// panicReason returns a reason with the panic value and the top frames of the stack.
func panicReason(value any) api.Reason {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	var where []string
	for len(where) < 4 {
		f, more := frames.Next()
		if !strings.HasPrefix(f.Function, "runtime.") && !strings.Contains(f.Function, ".attempt.") {
			where = append(where, fmt.Sprintf("%s %s:%d", f.Function[strings.LastIndexByte(f.Function, '/')+1:],
				f.File[strings.LastIndexByte(f.File, '/')+1:], f.Line))
		}
		if !more {
			break
		}
	}
	return api.NewReason(api.ReasonSchedulerPanic, value, strings.Join(where, ", from "))
}
