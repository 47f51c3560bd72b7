package client

import (
	"syscall"
	"time"

	"cube/api"
	"cube/client/driver"
)

// exitReason describes why an instance exited. The memory argument is the instance's memory limit in MiB, or 0 if
// unknown.
func exitReason(x driver.Exit, memory int64) api.Reason {
	if x.Code < 0 && x.Message != "" { // the exit code is unknown
		return textReason(api.ReasonDriver, x.Message)
	}
	exit := api.NewReason(api.ReasonExit, x.Code, x.Signal)
	if x.OOM && x.Signal == int(syscall.SIGKILL) {
		exit = api.NewReason(api.ReasonOutOfMemory, memory)
	} else if x.OOM { // the kernel killed a child process, but the program exited by itself
		exit = api.JoinReasons(exit, api.NewReason(api.ReasonChildMemory, memory))
	}
	if x.Interrupted {
		// The instance must have been stopped externally, since exitReason is not called when Cube stops an instance.
		exit = api.JoinReasons(exit, api.NewReason(api.ReasonInterrupted))
	}
	if x.Message != "" {
		exit = api.JoinReasons(exit, textReason(api.ReasonDriver, x.Message))
	}
	return exit
}

// textReason returns a reason that contains text from a driver or another external source. If the text is already an
// encoded reason, it is returned unchanged.
func textReason(code api.ReasonCode, text string) api.Reason {
	if text == "" || api.IsReason(text) {
		return text
	}
	return api.NewReason(code, text)
}

// hasReason reports whether r starts with the given code.
func hasReason(r api.Reason, code api.ReasonCode) bool {
	parts := api.ReasonParts(r)
	return len(parts) > 0 && parts[0].Code == code
}

// formatDuration formats d, rounding to milliseconds and omitting trailing zero units (5m instead of 5m0s).
func formatDuration(d time.Duration) string {
	return api.Brief(d.Round(time.Millisecond))
}
