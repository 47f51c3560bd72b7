package api

import "fmt"

// signalNames contains the names of the Linux signals on amd64 and arm64.
var signalNames = [...]string{
	1: "SIGHUP", 2: "SIGINT", 3: "SIGQUIT", 4: "SIGILL", 5: "SIGTRAP", 6: "SIGABRT", 7: "SIGBUS", 8: "SIGFPE",
	9: "SIGKILL", 10: "SIGUSR1",
	11: "SIGSEGV", 12: "SIGUSR2", 13: "SIGPIPE", 14: "SIGALRM", 15: "SIGTERM", 16: "SIGSTKFLT", 17: "SIGCHLD",
	18: "SIGCONT", 19: "SIGSTOP",
	20: "SIGTSTP", 21: "SIGTTIN", 22: "SIGTTOU", 23: "SIGURG", 24: "SIGXCPU", 25: "SIGXFSZ", 26: "SIGVTALRM",
	27: "SIGPROF", 28: "SIGWINCH",
	29: "SIGIO", 30: "SIGPWR", 31: "SIGSYS",
}

// SignalName returns the name of the given Linux signal, or "" if it has none.
func SignalName(signal int) string {
	if signal < 0 || signal >= len(signalNames) {
		return ""
	}
	return signalNames[signal]
}

// signalBase is the number that shells and container engines add to the signal number to form the exit code.
const signalBase = 128

// ExitText returns a description of how a program exited, such as "exit code 3" or "exit code 139 (SIGSEGV)". If signal
// is 0 and code is greater than 128, the signal is inferred from code.
func ExitText(code, signal int) string {
	if signal == 0 {
		signal = code - signalBase
	}
	if name := SignalName(signal); name != "" {
		return fmt.Sprintf("exit code %d (%s)", code, name)
	}
	switch code { // Shells and init processes use these exit codes when they can't run a command.
	case 126:
		return "exit code 126 (command is not executable)"
	case 127:
		return "exit code 127 (command not found)"
	}
	return fmt.Sprintf("exit code %d", code)
}
