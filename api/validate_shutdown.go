package api

import "slices"

// KillSignals lists the signals that kill_signal accepts.
func KillSignals() []string {
	return []string{"SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGABRT", "SIGALRM", "SIGWINCH",
		"SIGKILL"}
}

func (t *Task) validateShutdown() error {
	if t.KillTimeout < 0 || t.KillTimeout > maxTimeout {
		return outOfRange("kill_timeout", 0, maxTimeout, t.KillTimeout)
	}
	if t.ShutdownDelay < 0 || t.ShutdownDelay > maxTimeout {
		return outOfRange("shutdown_delay", 0, maxTimeout, t.ShutdownDelay)
	}
	if t.Drain != nil && (*t.Drain < 0 || *t.Drain > maxTimeout) {
		return outOfRange("drain", 0, maxTimeout, *t.Drain)
	}
	if t.KillSignal != "" && !slices.Contains(KillSignals(), t.KillSignal) {
		return notOneOf("kill_signal", t.KillSignal, KillSignals()...)
	}
	return nil
}
