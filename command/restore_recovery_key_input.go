package command

import (
	"errors"

	"cube/internal/seal"
)

func (r *restoreFlags) readKey(s *session) (err error) {
	text := s.Getenv("CUBE_RECOVERY_KEY")
	if _, err := seal.ParseRecoveryKey(r.keyFile); err == nil {
		return errors.New("other users can see command-line arguments. Put the key in a file or in CUBE_RECOVERY_KEY")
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
