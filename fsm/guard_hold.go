package fsm

// checkHold refuses the commands that change where data is, as long as the state may be wrong about that. Jobs may
// change, so that a user can submit the files that are newer than the snapshot before anything runs.
func (t *tables) checkHold(b Body) error {
	switch b.(type) {
	case *MoveVolume, *RestoreVolume, *ReleaseVolume, *DeleteVolume, *ReleaseHostPath, *ReleaseWriteLocks:
		return t.CheckNotHeld()
	}
	return nil
}
