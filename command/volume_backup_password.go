package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"cube/api"
	"cube/command/cli"
)

func newVolumeBackupPassword(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var of api.VolumeBackupSelector
	var key cli.RecoveryKeyFlag
	return &cli.Command{
		Meta: m, Name: "volume backup password", Args: "<volume or repository>", Min: 1, Max: 1,
		Predict: cli.PredictVolumes, Namespaced: true,
		Synopsis: "Print what restic needs to read a volume's backups",
		Description: `
Prints RESTIC_REPOSITORY and RESTIC_PASSWORD for a shell, so that restic can read a volume's backups without Cube. If
there are several repositories, it selects the one with the latest backup, and prints the others as comments.

With the recovery key, the command needs no cluster. Specify the repository instead of the volume. It is the folder
volumes/CLUSTER/restic/NAMESPACE/VOLUME/GENERATION in the store.`,
		Example: `
$ cube volume backup password db-data
$ eval "$(cube volume backup password db-data)" && restic snapshots
$ cube volume backup password -recovery-key key.txt "$RESTIC_REPOSITORY"`,
		Flags: func(f *flag.FlagSet) {
			key.Declare(f)
			declareBackupInstance(f, &of)
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			var all []api.VolumeRepository
			var err error
			if key.File != "" || strings.ContainsAny(args[0], `/\`) {
				all, err = derivePassword(s, &key, args[0])
			} else {
				all, err = askForPasswords(ctx, s, args[0], of)
			}
			if err != nil {
				return cli.Failed(err, "getting the password")
			}
			if done, err := read.Emit(s, all); done {
				return err
			}
			prefix := ""
			for _, r := range all {
				s.Print(prefix + "export RESTIC_REPOSITORY=" + cli.ShellQuote(cli.Printable(r.Location)) + "\n")
				s.Print(prefix + "export RESTIC_PASSWORD=" + cli.ShellQuote(cli.Printable(r.Password)) + "\n")
				prefix = "# "
			}
			return nil
		},
	}
}

func askForPasswords(ctx context.Context, s *cli.Session, volume string,
	of api.VolumeBackupSelector) ([]api.VolumeRepository, error) {
	name, err := backupVolumeName(s, volume)
	if err != nil {
		return nil, err
	}
	cluster, err := s.Cluster()
	if err != nil {
		return nil, err
	}
	all, err := cluster.VolumeRepositories(ctx, name, of)
	for _, r := range all {
		if r.Instance != all[0].Instance {
			return nil, fmt.Errorf("both %s and %s have backups of volume %s: select one with -instance",
				all[0].Instance, r.Instance, volume)
		}
	}
	return all, err
}

func derivePassword(s *cli.Session, from *cli.RecoveryKeyFlag, location string) ([]api.VolumeRepository, error) {
	key, err := from.Read(s)
	if err != nil {
		return nil, err
	}
	if key == nil {
		return nil, errors.New("a repository's password comes from the recovery key: use -recovery-key")
	}
	if absolute, err := filepath.Abs(location); err == nil && !strings.Contains(location, ":") {
		location = absolute
	}
	form := regexp.MustCompile(`/([^/]+)/restic/([^/]+/[^/]+/[^/]+)/*$`)
	parts := form.FindStringSubmatch(filepath.ToSlash(location))
	if parts == nil {
		return nil, fmt.Errorf("%s is not a repository: specify a path that ends in volumes/%s/restic/NAMESPACE/VOLUME/GENERATION", location, key.VolumeBackupFolder())
	}
	clusterFolder, repository := parts[1], parts[2]
	if clusterFolder != key.VolumeBackupFolder() {
		return nil, fmt.Errorf("the recovery key belongs to another cluster, whose backups are in volumes/%s",
			key.VolumeBackupFolder())
	}
	return []api.VolumeRepository{{Location: location, Password: key.VolumeBackupPassword(repository)}}, nil
}
