package fsm

// checkHold refuses the commands that change where data is. During the hold, the state may be wrong about the data's
// location. Jobs may still change, so that a user can submit task files that are newer than the snapshot before
// anything runs.
func (t *tables) checkHold(b Body) error {
	switch b.(type) {
	case *MoveVolume, *RestoreVolume, *ReleaseVolume, *DeleteVolume, *ReleaseHostPath, *ReleaseWriteLocks:
		return t.CheckNotHeld()
	}
	return nil
}
