package command

import (
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

// restoreFlags holds the flags of 'cube operator backup restore'.
type restoreFlags struct {
	yes     bool
	keyFile string
	options api.RestoreOptions
}

// restoreSource is a backup in a file or in a store.
type restoreSource struct {
	name string
	once bool // true if the source can only be read once
	// restore calls confirm and then sends the request. It must not retry: the restore may have succeeded despite an
	// error, so the user has to decide.
	restore func(confirm func() error, o api.RestoreOptions) error
}

func (r *restoreFlags) declare(f *flag.FlagSet) {
	f.BoolVar(&r.yes, "yes", false, "Do not ask for confirmation.")
	f.StringVar(&r.keyFile, "recovery-key", "",
		"`File` with the recovery key. Default: the key in the CUBE_RECOVERY_KEY environment variable.")
	f.BoolVar(&r.options.WithoutKey, "without-recovery-key", false,
		"Restore another cluster's backup without its secrets and certificates.")
}

// prepare reads the recovery key and returns the cluster to restore.
func (r *restoreFlags) prepare(s *session) (api.Cluster, error) {
	cluster, err := s.cluster()
	if err != nil {
		return nil, err
	}
	if err := r.readKey(s); err != nil {
		return nil, failed(err, "reading the recovery key")
	}
	return cluster, nil
}

// confirmAndRestore prompts for confirmation and restores the source. It prompts again if the recovery key is required
// but missing.
func (r *restoreFlags) confirmAndRestore(s *session, from restoreSource) error {
	err := from.restore(func() error { return s.confirm(r.yes, "Replace the cluster state with this backup?") },
		r.options)
	withoutKey := r.options.WithoutKey
	var noKey *api.Error
	if errors.As(err, &noKey) && noKey.Code == api.CodeConflict {
		if r.yes || from.once {
			return failed(fmt.Errorf("%w. Use -recovery-key, or use -without-recovery-key to restore everything else",
				noKey), "restoring %q", from.name)
		}
		fmt.Fprintf(s.Stdout, "Warning: %s. If you have the key, use -recovery-key.\n", printable(noKey.Message))
		err = from.restore(func() error { return s.confirm(r.yes, "Restore the backup without the key?") },
			api.RestoreOptions{WithoutKey: true})
		withoutKey = true
	}
	if err == nil {
		fmt.Fprintf(s.Stdout, "Restored backup %s\n", printable(from.name))
	}
	if err == nil && withoutKey {
		fmt.Fprintln(s.Stdout, "To restore future backups, you need this cluster's key. Save the output of 'cube operator recovery-key'.")
	}
	return err
}
