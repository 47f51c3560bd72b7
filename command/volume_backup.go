package command

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/rest"
	"cube/api/wording"
	"cube/command/cli"
)

func declareBackupInstance(f *flag.FlagSet, of *api.VolumeBackupSelector) {
	f.StringVar(&of.Instance, "instance", "", "`Instance`, such as db[1], if several have a volume with this name.")
}

// declareBackupMoment declares -at.
func declareBackupMoment(f *flag.FlagSet, m *cli.Meta, of *api.VolumeBackupSelector) {
	f.Func("at", "`Time` to take a continuous backup to, such as 14:03, \"2027-01-04 14:03:20\" or 10m for 10 minutes ago.",
		func(text string) (err error) {
			of.At, err = cli.ParseTimeFlag("-at", text, m.Now())
			return err
		})
}

// backupVolumeName adds the selected namespace to a volume argument. The leader resolves short names, because the
// volume may only exist in the stores.
func backupVolumeName(s *cli.Session, arg string) (string, error) {
	namespace, name, err := splitVolumeName(s, arg)
	switch {
	case err == nil && name == "":
		return "", errors.New("the volume name is empty")
	case namespace == "":
		return name, err
	}
	return namespace + ":" + name, err
}

// onVolumeBackups is cli.OnCluster for a command whose first argument is a volume that may be gone.
func onVolumeBackups(read *cli.ReadFlags, action string,
	run func(ctx context.Context, s *cli.Session, c api.Cluster, name string, rest []string) error,
) func(context.Context, *cli.Session, []string) error {
	return cli.OnCluster(read, action, func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) error {
		name, err := backupVolumeName(s, args[0])
		if err != nil {
			return err
		}
		return run(ctx, s, c, name, args[1:])
	})
}

func newVolumeBackupNow(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var of api.VolumeBackupSelector
	return &cli.Command{
		Meta: m, Name: "volume backup now", Args: "<volume>", Min: 1, Max: 1, Predict: cli.PredictVolumes,
		Namespaced:  true,
		MayLoseData: true,
		Synopsis:    "Back up a volume now",
		Description: `
Backs up a volume to every store, as its task file describes, and waits for the result. If several instances have a
volume with this name, it backs up all of them. It pushes out no backup that has yet to expire. A volume can
have 100 such unscheduled backups.

If a PostgreSQL with continuous backups has started over, -accept-loss makes the new database the one that is backed up.
If the volume has gone back in time, -accept-loss keeps its older data, and starts its instances again.

Exits with code 1 unless every backup succeeds.`,
		Example: "$ cube volume backup now db-data",
		Flags: func(f *flag.FlagSet) {
			declareBackupInstance(f, &of)
			read.DeclareData(f)
		},
		Run: onVolumeBackups(&read, "backing up volume",
			func(ctx context.Context, s *cli.Session, c api.Cluster, name string, _ []string) error {
				made, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.VolumeBackup, error) {
					return c.BackUpVolume(ctx, name, of, backupProgressPrinter(s), w)
				})
				if len(made) == 0 {
					return err
				}
				if done, emitErr := read.Emit(s, made); done {
					return cmp.Or(err, emitErr)
				}
				for _, b := range made {
					s.Print(cli.Printable(newBackupText(b)) + "\n")
				}
				return err
			}),
	}
}

func newBackupText(b api.VolumeBackup) string {
	text := fmt.Sprintf("Backed up volume %s of %s to %s as %.8s: %s, %s, %s added", b.Volume, b.Instance, b.To, b.ID,
		volumeBackupContents(b), wording.Size(b.Size), wording.Size(b.Added))
	if b.Paused > 0 {
		text += ", paused for " + brief.Duration(b.Paused.Round(10*time.Millisecond))
	}
	return text
}

func volumeBackupContents(b api.VolumeBackup) string {
	if b.Dump {
		return "dump"
	}
	return cli.CountOf(int(b.Files), "file")
}

// backupProgressEvery is the least time between two lines about the same stage of a backup.
const backupProgressEvery = 5 * time.Second

func backupProgressPrinter(s *cli.Session) func(api.VolumeBackupProgress) {
	printed := map[string]time.Time{}
	return func(p api.VolumeBackupProgress) {
		stages := map[api.VolumeBackupStage]string{api.BackupWaiting: "waiting for its turn",
			api.BackupPaused: "paused, copying the last changes", api.BackupChecking: "checking the stored data"}
		line := p.Instance + " to " + p.To + ": " + cmp.Or(stages[p.Stage], string(p.Stage))
		if s.Now().Sub(printed[line]) < backupProgressEvery {
			return
		}
		printed[line] = s.Now()
		switch {
		case p.Total > 0:
			line += fmt.Sprintf(", %d%% of %s", min(100, 100*p.Copied/p.Total), wording.Size(p.Total))
		case p.Copied > 0:
			line += ", " + wording.Size(p.Copied)
		}
		s.LogStep(false, "%s", line)
	}
}

func newVolumeBackupList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var of api.VolumeBackupSelector
	return &cli.Command{
		Meta: m, Name: "volume backup list", Args: "[volume]", Max: 1, Predict: cli.PredictVolumes, Namespaced: true,
		Synopsis: "List the backups of volumes",
		Description: `
Lists the backups in all stores, newest first, including those of volumes that are gone. Exits with code 1 if a store
can't be read.`,
		Example: `
$ cube volume backup list
$ cube volume backup list db-data`,
		Flags: func(f *flag.FlagSet) {
			declareBackupInstance(f, &of)
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			var list *api.VolumeBackupList
			fetch := func(ctx context.Context, s *cli.Session, c api.Cluster,
				_ []string) (_ *api.VolumeBackupList, err error) {
				list, err = listVolumeBackups(ctx, s, c, args, of)
				return list, err
			}
			fetchAndPrint := cli.ReadAndShow(&read, "listing backups", fetch, printVolumeBackups)
			err := fetchAndPrint(ctx, s, args)
			if err != nil {
				return err
			}
			for _, e := range list.Errors {
				failure := cli.Failed(errors.New(e.To+": "+e.Message), "listing backups")
				err = cli.ExitCode(s.Report(failure))
			}
			return err
		},
	}
}

func listVolumeBackups(ctx context.Context, s *cli.Session, c api.Cluster, args []string,
	of api.VolumeBackupSelector) (*api.VolumeBackupList, error) {
	if len(args) > 0 {
		name, err := backupVolumeName(s, args[0])
		if err != nil {
			return nil, err
		}
		return c.ListVolumeBackups(ctx, name, of)
	}
	list, err := c.ListVolumeBackups(ctx, "", of)
	if err == nil && s.Flags.Namespace != "" {
		list.Backups = slices.DeleteFunc(list.Backups, func(b api.VolumeBackup) bool {
			return api.NamespaceOf(b.Instance) != s.Flags.Namespace
		})
	}
	return list, err
}

func printVolumeBackups(s *cli.Session, f cli.Format, list *api.VolumeBackupList) {
	if len(list.Backups) == 0 {
		if len(list.Errors) == 0 {
			s.Print("No backups. A volume gets its first one once it has files, unless it says backup = false\n")
		}
		return
	}
	t := cli.NewTable("ID", "Volume", "Instance", "Node", "Taken", "Expires", "Contents", "Size", "Added", "Store")
	t.NoTruncate = []string{"ID", "Volume", "Instance", "Contents"}
	t.Optional = []string{"Added", "Node"}
	for _, b := range list.Backups {
		contents := volumeBackupContents(b)
		if b.Earlier {
			contents += " of an earlier volume"
		}
		if b.Foreign {
			contents += " of another cluster"
		}
		if b.AfterStop {
			contents += ", after a stop"
		}
		if b.Damaged {
			contents += ", may be damaged"
		}
		t.Add(f.ID(b.ID), b.Volume, b.Instance, b.NodeName, f.Ago(b.Time), backupExpiry(f, b), contents,
			wording.Size(b.Size), wording.Size(b.Added), b.To)
	}
	s.PrintTable(f, t)
	printLogPeriods(s, f, list.Backups)
}

// printLogPeriods lists the periods in which -at works. Anything between them is a gap.
func printLogPeriods(s *cli.Session, f cli.Format, backups []api.VolumeBackup) {
	t := cli.NewTable("Volume", "Instance", "From", "To", "Store")
	t.NoTruncate = []string{"Volume", "Instance", "From", "To"}
	local := func(t time.Time) string { return t.In(f.Now.Location()).Format(time.DateTime) }
	for i, b := range backups {
		if b.LogUntil.IsZero() || b.Foreign {
			continue
		}
		samePeriod := func(o api.VolumeBackup) bool {
			return o.Volume == b.Volume && o.Instance == b.Instance && o.To == b.To && o.LogUntil.Equal(b.LogUntil)
		}
		if !slices.ContainsFunc(backups[i+1:], samePeriod) {
			from := api.Earliest(b.LogSince.Add(time.Second), b.LogUntil) // The table drops fractions, so round up.
			t.Add(b.Volume, b.Instance, local(from), local(b.LogUntil), b.To)
		}
	}
	if len(t.Rows) > 0 {
		s.Section("Restorable to Any Moment")
		s.PrintTable(f, t)
	}
}

func backupExpiry(f cli.Format, b api.VolumeBackup) string {
	if f.Verbose || !b.Expires.After(f.Now) {
		return f.Ago(b.Expires)
	}
	return "in " + cli.Duration(b.Expires.Sub(f.Now))
}

// backupGetFlags holds the flags for 'cube volume backup get'.
type backupGetFlags struct {
	rest.BackupDownload
	stores storesFlag
	key    cli.RecoveryKeyFlag
}

func newVolumeBackupGet(m *cli.Meta) *cli.Command {
	var o backupGetFlags
	return &cli.Command{
		Meta: m, Name: "volume backup get", Args: "<volume> <backup> [path]", Min: 2, Max: 3,
		Predict:    cli.PredictVolumes,
		Namespaced: true,
		Synopsis:   "Download a volume, a dump or a file from a backup",
		Description: `
Writes a file from a backup to standard output, or a directory as a tar archive. The path is relative to the volume.
Without a path, it writes the dump, or the whole volume. The backup is an ID from 'cube volume backup list', or
"latest".

The whole volume of a continuous backup comes with its log, which PostgreSQL replays when it starts. A part of it
doesn't. With -settings and the recovery key, the command reads the store itself, and needs no cluster.

Exits with code 1 if the output is incomplete. Check that before you use it.`,
		Example: `
$ cube volume backup get db-data latest > dump.sql
$ cube volume backup get uploads 4f2a91c0 avatars/ann.png > ann.png
$ cube volume backup get -settings s.hcl -recovery-key k db latest >db.tar`,
		Flags: func(f *flag.FlagSet) {
			declareBackupInstance(f, &o.VolumeBackupSelector)
			declareBackupMoment(f, m, &o.VolumeBackupSelector)
			o.stores.declare(f)
			o.key.Declare(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			const action = "reading the backup of volume"
			o.Backup, o.Path = args[1], strings.Join(args[2:], "")
			var err error
			switch {
			case s.IsTerminal() && len(args) == 2:
				err = errors.New("refusing to write a whole backup to a terminal: add '> FILE' or a path")
			case o.stores.file == "" && o.key.File == "":
				return onVolumeBackups(&cli.ReadFlags{}, action, o.download)(ctx, s, args)
			default:
				err = o.readStore(ctx, s, args[0])
			}
			if err != nil {
				return cli.Failed(err, "%s %q", action, args[0])
			}
			return nil
		},
	}
}

func (o *backupGetFlags) download(ctx context.Context, s *cli.Session, c api.Cluster, name string, _ []string) error {
	if o.Path == "" {
		noteUnusedLog(ctx, s, c, name, o.VolumeBackupSelector)
	}
	d := &backupDownload{s: s, volume: name, printed: s.Now(), sum: sha256.New()}
	d.open = func() (io.ReadCloser, error) {
		return cli.Retry(ctx, s, d.shouldRetry, func() (io.ReadCloser, error) {
			return c.ReadVolumeBackup(ctx, name, o.VolumeBackupSelector, o.Path)
		})
	}
	return d.copyTo(s.Stdout)
}

func (o *backupGetFlags) readStore(ctx context.Context, s *cli.Session, volume string) error {
	name, err := backupVolumeName(s, volume)
	if err != nil {
		return err
	}
	key, err := o.key.Read(s)
	switch {
	case err != nil:
		return err
	case s.ReadBackup == nil:
		return errors.New("reading a store without a cluster only works on Linux")
	case key == nil || o.stores.file == "":
		return errors.New("without a cluster, use both -settings and -recovery-key")
	}
	stores, err := o.stores.read(s)
	if err != nil {
		return err
	}
	stop := s.ShowWork(ctx, "reading the store")
	b, err := s.ReadBackup(ctx, stores, key, name, o.BackupDownload, s.Stdout)
	stop()
	if err == nil && o.Path == "" {
		fmt.Fprintf(s.Stderr, "Wrote the data of %s, from backup %.8s\n", localMoment(s, b.Time), b.ID)
		printUnusedLog(s, o.VolumeBackupSelector, b)
	}
	return err
}

// noteUnusedLog warns if the user has chosen a backup by its ID, although the database's log has later changes.
func noteUnusedLog(ctx context.Context, s *cli.Session, c api.Cluster, name string, of api.VolumeBackupSelector) {
	if of.Backup == "latest" || !of.At.IsZero() {
		return
	}
	if list, err := c.ListVolumeBackups(ctx, name, of); err == nil && len(list.Backups) == 1 {
		printUnusedLog(s, of, &list.Backups[0])
	}
}

func printUnusedLog(s *cli.Session, of api.VolumeBackupSelector, b *api.VolumeBackup) {
	usesLog := of.Backup == "latest" || !of.At.IsZero()
	if !usesLog && !b.LogUntil.IsZero() {
		fmt.Fprintf(s.Stderr, "Warning: this leaves out the database's log since backup %.8s. To get all of it, add -at %s\n",
			cli.Printable(b.ID), b.LogUntil.UTC().Format(time.RFC3339Nano))
	}
}

func localMoment(s *cli.Session, t time.Time) string {
	return t.In(s.Now().Location()).Format("2006-01-02 15:04:05 MST")
}

// backupDownload shows the progress of a download, resumes it after a change of leader, and explains a read that fails.
type backupDownload struct {
	s      *cli.Session
	volume string
	open   func() (io.ReadCloser, error)

	body    io.ReadCloser
	size    int64     // bytes read so far
	sum     hash.Hash // of those bytes
	resumed int64     // the size at the last interruption
	printed time.Time
}

// shouldRetry also waits for unreachable servers once the output has begun.
func (d *backupDownload) shouldRetry(err error, try int) bool {
	if cli.ShouldRetryWrite(err, try) {
		return true
	}
	return d.size > 0 && cli.ServersAway(err, try)
}

func (d *backupDownload) copyTo(w io.Writer) (err error) {
	d.body, err = d.open()
	if err != nil {
		return err
	}
	defer func() { d.body.Close() }()
	_, err = io.Copy(w, d)
	return err
}

// resume starts over and skips what has been read. It compares that part, because "latest" may be another backup now.
func (d *backupDownload) resume() error {
	d.resumed = d.size
	body, err := d.open()
	if err != nil {
		return err
	}
	d.body.Close()
	d.body = body
	fmt.Fprintf(d.s.Stderr, "The download was interrupted, resuming at %s\n", wording.Size(d.size))
	skipped := sha256.New()
	if _, err := io.CopyN(skipped, body, d.size); err != nil && err != io.EOF {
		return err
	}
	if !bytes.Equal(skipped.Sum(nil), d.sum.Sum(nil)) {
		return errors.New("the backup has changed")
	}
	return nil
}

func (d *backupDownload) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	d.size += int64(n)
	d.sum.Write(p[:n])
	interrupted := err != nil && err != io.EOF
	if interrupted && d.size > d.resumed { // Require progress, because a damaged backup always fails at the same place.
		err = d.resume()
	}
	if err != nil && err != io.EOF {
		return n, fmt.Errorf("the output is incomplete: it was cut off after %s (%w). Try again, or check the backup with 'cube volume backup verify %s'", wording.Size(d.size), err, d.volume)
	}
	if now := d.s.Now(); now.Sub(d.printed) >= backupProgressEvery {
		d.printed = now
		fmt.Fprintf(d.s.Stderr, "Received %s\n", wording.Size(d.size))
	}
	return n, err
}

func newVolumeBackupVerify(m *cli.Meta) *cli.Command {
	var of api.VolumeBackupSelector
	return &cli.Command{
		Meta: m, Name: "volume backup verify", Args: "<volume>", Min: 1, Max: 1, Predict: cli.PredictVolumes,
		Namespaced: true,
		Synopsis:   "Read back all of a volume's backups",
		Description: `
Reads all of a volume's stored data back from every store, and checks it. Cube also does this by itself, a part at a
time. Exits with code 1 if anything is damaged or can't be read.`,
		Example: "$ cube volume backup verify db-data",
		Flags:   func(f *flag.FlagSet) { declareBackupInstance(f, &of) },
		Run: onVolumeBackups(&cli.ReadFlags{}, "verifying the backups of volume",
			func(ctx context.Context, s *cli.Session, c api.Cluster, name string, _ []string) error {
				_, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
					defer s.ShowWork(ctx, "reading back all stored data")()
					return struct{}{}, c.VerifyVolumeBackups(ctx, name, of, w)
				})
				if err == nil {
					s.Print(cli.Printable("Verified the backups of volume "+name+": no damage found") + "\n")
				}
				return err
			}),
	}
}
