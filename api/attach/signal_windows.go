package attach

import "syscall"

// signalName returns a name such as "SIGINT". Go delivers only two signals on Windows.
func signalName(n syscall.Signal) string {
	return map[syscall.Signal]string{syscall.SIGINT: "SIGINT", syscall.SIGTERM: "SIGTERM"}[n]
}

// signalNumber returns the signal with the given name, or 0 if there is none.
func signalNumber(name string) syscall.Signal {
	return map[string]syscall.Signal{"SIGINT": syscall.SIGINT, "SIGTERM": syscall.SIGTERM}[name]
}
