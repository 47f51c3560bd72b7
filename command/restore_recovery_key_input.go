package command

import (
	"errors"

	"cube/internal/lib/seal"
)

func (r *restoreFlags) readKey(s *session) (err error) {
	text := s.Getenv("CUBE_RECOVERY_KEY")
	if _, err := seal.ParseRecoveryKey(r.keyFile); err == nil {
		return errors.New("the recovery key cannot be passed on the command line, where other users can see it. Put the key in a file or in CUBE_RECOVERY_KEY")
	}
	if r.keyFile != "" {
		if text, err = readKeyFile(r.keyFile); err != nil {
			return err
		}
	} else if text == "" {
		return nil
	}
	key, err := seal.ParseRecoveryKey(text)
	if err == nil {
		r.options.RecoveryKey = key.RecoveryKey()
	}
	return err
}
