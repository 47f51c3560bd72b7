package api

// NothingWritten reports whether err guarantees that nothing was written, so that the caller can safely retry.
func NothingWritten(err error) bool {
	switch CodeOf(err) {
	case CodeNotLeader, CodeNoLeader, CodeBusy:
		return true
	}
	return false
}

// IsTransient reports whether a request that failed with err is worth retrying.
func IsTransient(err error) bool {
	switch CodeOf(err) {
	case "", CodeNotFound, CodeInvalid, CodeForbidden, CodeAmbiguous, CodeNotSupported,
		CodeIncompatible, CodeUnauthenticated:
		return false
	}
	return true
}

// IsOutage is like IsTransient, but only matches errors related to server connectivity.
func IsOutage(err error) bool { return IsTransient(err) && CodeOf(err) != CodeRoleEnded }
