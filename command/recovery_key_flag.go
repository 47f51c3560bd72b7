package command

import (
	"errors"
	"flag"

	"cube/internal/protocol/seal"
)

// recoveryKeyFlag is the -recovery-key flag.
type recoveryKeyFlag struct{ file string }

func (k *recoveryKeyFlag) declare(f *flag.FlagSet) {
	f.StringVar(&k.file, "recovery-key", "",
		"`File` with the recovery key. Default: the key in the CUBE_RECOVERY_KEY environment variable.")
}

// read returns nil if the user has given no key.
func (k *recoveryKeyFlag) read(s *session) (_ *seal.Key, err error) {
	text := s.Getenv("CUBE_RECOVERY_KEY")
	if _, err := seal.ParseRecoveryKey(k.file); err == nil {
		return nil, errors.New("the recovery key cannot be passed on the command line, where other users can see it. Put the key in a file or in CUBE_RECOVERY_KEY")
	}
	if k.file != "" {
		text, err = readKeyFile(k.file)
		if err != nil {
			return nil, err
		}
	} else if text == "" {
		return nil, nil
	}
	return seal.ParseRecoveryKey(text)
}
