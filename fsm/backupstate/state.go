package backupstate

// State says what a volume's backups in a store are waiting for.
type State string

// If several states apply, the first one counts.
const (
	StateOff       State = "off"       // no job asks for backups
	StateUndecided State = "undecided" // the data went back in time, and gets no backup until somebody decides
	StateFinal     State = "final"     // the writer has stopped, and its last backup has yet to be tried
	StateRetrying  State = "retrying"  // a backup has failed, but it is too early to tell the user
	StateFailing   State = "failing"   // the latest attempt has failed
	StateDamaged   State = "damaged"   // the store has lost data, so the next backup starts a new repository
	StateFirst     State = "first"     // the data has no backup yet
	StateCurrent   State = "current"   // the next backup comes with the schedule
)

// State returns the state that the row is in.
func (s Store) State() State {
	failing := s.Failures > 0
	failedSinceStop := failing && !s.FailedAt.Before(s.Stopped)
	switch {
	case s.Every == 0:
		return StateOff
	case s.Undecided().Any():
		return StateUndecided
	case !s.Stopped.IsZero() && !failedSinceStop:
		return StateFinal
	case failing && !s.isReported():
		return StateRetrying
	case failing:
		return StateFailing
	case s.Damage != "":
		return StateDamaged
	case s.LastGood.IsZero():
		return StateFirst
	}
	return StateCurrent
}

// TakesBackups reports whether a backup may start by itself.
func (s State) TakesBackups() bool { return s != StateOff && s != StateUndecided }

// isReported reports whether the user has been told about a failure.
func (a Attempts) isReported() bool { return a.Error != "" }

// failsQuietly reports whether quietFailures applies.
func (s Store) failsQuietly() bool { return s.LastGood.IsZero() || s.Watch.Pace > 0 }

// Retries returns how many attempts in a row have failed after the first one that the user was told about.
func (s Store) Retries() int {
	if s.failsQuietly() {
		return s.Failures - 1 - quietFailures
	}
	return s.Failures - 1
}
