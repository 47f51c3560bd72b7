package cli

import (
	"errors"
	"flag"

	"cube/internal/protocol/seal"
)

// RecoveryKeyFlag is the -recovery-key flag.
type RecoveryKeyFlag struct{ File string }

// Declare declares -recovery-key.
func (k *RecoveryKeyFlag) Declare(f *flag.FlagSet) {
	f.StringVar(&k.File, "recovery-key", "",
		"`File` with the recovery key. Default: the key in the CUBE_RECOVERY_KEY environment variable.")
}

// Read returns nil if the user has given no key.
func (k *RecoveryKeyFlag) Read(s *Session) (_ *seal.Key, err error) {
	text := s.Getenv("CUBE_RECOVERY_KEY")
	if _, err := seal.ParseRecoveryKey(k.File); err == nil {
		return nil, errors.New("the recovery key cannot be passed on the command line, where other users can see it. Put the key in a file or in CUBE_RECOVERY_KEY")
	}
	if k.File != "" {
		const limit = 1 << 10
		text, err = ReadText(k.File, limit)
		if err != nil {
			return nil, err
		}
	} else if text == "" {
		return nil, nil
	}
	return seal.ParseRecoveryKey(text)
}
