package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// restoreFlags holds the flags of 'cube operator backup restore'.
type restoreFlags struct {
	yes, hold bool
	key       cli.RecoveryKeyFlag
	stores    storesFlag
	options   api.RestoreOptions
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
	f.BoolVar(&r.hold, "hold", false, "Leave the cluster on hold, for 'cube operator resume'.")
	r.key.Declare(f)
	r.stores.declare(f)
	f.BoolVar(&r.options.WithoutKey, "without-recovery-key", false,
		"Restore a file from another cluster without its secrets and certificates.")
}

// prepare reads the recovery key and returns the cluster to restore.
func (r *restoreFlags) prepare(s *cli.Session) (api.Cluster, error) {
	cluster, err := s.Cluster()
	if err != nil {
		return nil, err
	}
	given, err := readBackupSearch(s, r.stores, r.key)
	if err != nil {
		return nil, err
	}
	r.options.RecoveryKey = given.RecoveryKey
	r.options.GivenStores = given.GivenStores
	return cluster, nil
}

// restoreAndResume asks its one question after the restore, when the nodes have reported.
func (r *restoreFlags) restoreAndResume(ctx context.Context, s *cli.Session, c api.Cluster, from restoreSource) error {
	if err := r.restore(s, from, func() error { return r.confirmRestore(ctx, s, c) }); err != nil {
		return err
	}
	if r.hold {
		s.Print(stillHeld + "\n")
		return nil
	}
	resume := resumption{yes: r.yes}
	if err := resume.run(ctx, s, c); err != nil {
		s.Print(stillHeld + "\n")
		return cli.Failed(err, "resuming the cluster")
	}
	return nil
}

// confirmRestore only asks if there is a state to lose. It also refuses a script that could not answer later.
func (r *restoreFlags) confirmRestore(ctx context.Context, s *cli.Session, c api.Cluster) error {
	if r.yes {
		return nil
	}
	if s.IsTerminal() || r.hold {
		if h, err := fetchHold(ctx, s, c); err != nil || !h.Held {
			return err
		}
	}
	return s.Confirm(false, "Replace the state that is on hold with this backup?")
}

// restore restores the source. It prompts if the recovery key is required but missing.
func (r *restoreFlags) restore(s *cli.Session, from restoreSource, confirm func() error) error {
	err := from.restore(confirm, r.options)
	withoutKey := r.options.WithoutKey
	var noKey *api.Error
	if errors.As(err, &noKey) && noKey.Code == api.CodeConflict {
		if r.yes || from.once || !s.IsTerminal() {
			return cli.Failed(fmt.Errorf("%w. Use -recovery-key, or use -without-recovery-key to restore everything else",
				noKey), "restoring %q", from.name)
		}
		fmt.Fprintf(s.Stdout, "Warning: %s. If you have the key, use -recovery-key.\n", cli.Printable(noKey.Message))
		err = from.restore(func() error { return s.Confirm(r.yes, "Restore the backup without the key?") },
			api.RestoreOptions{WithoutKey: true})
		withoutKey = true
	}
	if err == nil {
		fmt.Fprintf(s.Stdout, "Restored backup %s\n", cli.Printable(from.name))
	}
	if err == nil && withoutKey {
		fmt.Fprintln(s.Stdout, "To restore future backups, you need this cluster's key. Save the output of 'cube operator recovery-key'.")
	}
	return err
}
