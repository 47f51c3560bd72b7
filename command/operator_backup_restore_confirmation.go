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

// restoreAndResume restores the backup. Unless -hold is set, it then waits for the nodes and asks whether to resume.
func (r *restoreFlags) restoreAndResume(ctx context.Context, s *cli.Session, c api.Cluster, from *restoreSource) error {
	if err := r.restore(ctx, s, c, from); err != nil {
		if api.CodeOf(err) != api.CodeUnknown {
			return err
		}
		// The new state can end this login's connections before the answer is out.
		if _, after := c.WhoAmI(ctx); refusesLogin(after) {
			return errLoginReplaced
		}
		return err
	}
	if r.hold {
		s.Print(stillHeld + "\n")
		return nil
	}
	resume := resumption{yes: r.yes}
	if err := resume.run(ctx, s, c); err != nil {
		if refusesLogin(err) {
			return errLoginReplaced
		}
		s.Print(stillHeld + "\n")
		return cli.Failed(err, "resuming the cluster")
	}
	return nil
}

var errLoginReplaced = errors.New("the backup is restored, and has replaced your login, so the cluster stays on hold. To log in again, run 'cube install USER@MACHINE' with the new machine, and then 'cube operator resume'")

func refusesLogin(err error) bool {
	return api.CodeOf(err) == api.CodeUnauthenticated || api.CodeOf(err) == api.CodeForbidden
}

// confirmRestore asks before a restore replaces a state that is on hold. It also refuses a script that has neither -yes
// nor -hold, because the script could not confirm the resumption later.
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

// restore restores the backup. If the recovery key is missing, it offers to restore the backup without the key.
func (r *restoreFlags) restore(ctx context.Context, s *cli.Session, c api.Cluster, from *restoreSource) error {
	err := r.restoreAsRequested(ctx, s, c, from)
	withoutKey := r.options.WithoutKey
	mayLackKey := !from.stored && !withoutKey && r.options.RecoveryKey == "" // A stored backup can't do without it.
	if noKey, ok := errors.AsType[*api.Error](err); ok && mayLackKey && noKey.Code == api.CodeConflict {
		canAsk := !r.yes && s.IsTerminal()
		if !canAsk || from.isStdin() { // Standard input can only be read once.
			return cli.Failed(fmt.Errorf("%w. Use -recovery-key, or use -without-recovery-key to restore everything else",
				noKey), "restoring %q", from.name)
		}
		fmt.Fprintf(s.Stdout, "Warning: %s. If you have the key, use -recovery-key.\n", cli.Printable(noKey.Message))
		err = r.restoreWithoutKey(ctx, s, c, from)
		withoutKey = true
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Restored backup %s\n", cli.Printable(from.name))
	if withoutKey {
		fmt.Fprintln(s.Stdout, "To restore future backups, you need this cluster's key. Save the output of 'cube operator recovery-key'.")
	}
	return nil
}

// restoreAsRequested is the first attempt, with the options from the command line.
func (r *restoreFlags) restoreAsRequested(ctx context.Context, s *cli.Session, c api.Cluster,
	from *restoreSource) error {
	if err := from.open(s); err != nil {
		return err
	}
	defer from.close()
	if err := r.confirmRestore(ctx, s, c); err != nil {
		return cli.Failed(err, "restoring %q", from.name)
	}
	if err := from.send(ctx, s, c, r.options); err != nil {
		return cli.Failed(err, "restoring %q", from.name)
	}
	return nil
}

// restoreWithoutKey is the second attempt, after the servers have asked for a recovery key.
func (r *restoreFlags) restoreWithoutKey(ctx context.Context, s *cli.Session, c api.Cluster,
	from *restoreSource) error {
	if err := from.open(s); err != nil {
		return err
	}
	defer from.close()
	if err := s.Confirm(r.yes, "Restore the backup without the key?"); err != nil {
		return cli.Failed(err, "restoring %q", from.name)
	}
	if err := from.send(ctx, s, c, api.RestoreOptions{WithoutKey: true}); err != nil {
		return cli.Failed(err, "restoring %q", from.name)
	}
	return nil
}
