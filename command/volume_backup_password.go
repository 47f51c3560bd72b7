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
)

func newVolumeBackupPassword(m *Meta) *command {
	var read readFlags
	var of api.VolumeBackupSelector
	var key recoveryKeyFlag
	return &command{
		meta: m, name: "volume backup password", args: "<volume or repository>", min: 1, max: 1,
		predict: predictVolumes, namespaced: true,
		synopsis: "Print what restic needs to read a volume's backups",
		description: `
Prints RESTIC_REPOSITORY and RESTIC_PASSWORD for a shell, so that restic can read a volume's backups without Cube. If
there are several repositories, it selects the one with the latest backup, and prints the others as comments.

With the recovery key, the command needs no cluster. Specify the repository instead of the volume. It is the folder
volumes/CLUSTER/restic/NAMESPACE/VOLUME/GENERATION in the store.`,
		example: `
$ cube volume backup password db-data
$ eval "$(cube volume backup password db-data)" && restic snapshots
$ cube volume backup password -recovery-key key.txt "$RESTIC_REPOSITORY"`,
		flags: func(f *flag.FlagSet) {
			key.declare(f)
			declareBackupInstance(f, &of)
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			var all []api.VolumeRepository
			var err error
			if key.file != "" || strings.ContainsAny(args[0], `/\`) {
				all, err = derivePassword(s, &key, args[0])
			} else {
				all, err = askForPasswords(ctx, s, args[0], of)
			}
			if err != nil {
				return failed(err, "getting the password")
			}
			if done, err := read.emit(s, all); done {
				return err
			}
			prefix := ""
			for _, r := range all {
				s.print(prefix + "export RESTIC_REPOSITORY=" + shellQuote(printable(r.Location)) + "\n")
				s.print(prefix + "export RESTIC_PASSWORD=" + shellQuote(printable(r.Password)) + "\n")
				prefix = "# "
			}
			return nil
		},
	}
}

func askForPasswords(ctx context.Context, s *session, volume string,
	of api.VolumeBackupSelector) ([]api.VolumeRepository, error) {
	name, err := backupVolumeName(s, volume)
	if err != nil {
		return nil, err
	}
	cluster, err := s.cluster()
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

func derivePassword(s *session, from *recoveryKeyFlag, location string) ([]api.VolumeRepository, error) {
	key, err := from.read(s)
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
	switch {
	case parts == nil:
		return nil, fmt.Errorf("%s is not a repository: specify a path that ends in volumes/%s/restic/NAMESPACE/VOLUME/GENERATION", location, key.VolumeBackupFolder())
	case parts[1] != key.VolumeBackupFolder():
		return nil, fmt.Errorf("the recovery key belongs to another cluster, whose backups are in volumes/%s",
			key.VolumeBackupFolder())
	}
	return []api.VolumeRepository{{Location: location, Password: key.VolumeBackupPassword(parts[2])}}, nil
}
