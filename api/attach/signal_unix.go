//go:build unix

package attach

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// signalName returns a name such as "SIGINT". Signals are sent by name because their numbers vary between systems.
func signalName(n syscall.Signal) string { return unix.SignalName(n) }

// signalNumber returns the signal with the given name, or 0 if there is none.
func signalNumber(name string) syscall.Signal { return unix.SignalNum(name) }
