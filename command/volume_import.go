package command

import (
	"archive/tar"
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/submit"
	"cube/command/wait"
)

func newVolumeImport(m *cli.Meta) *cli.Command {
	var to api.VolumeLocation
	return &cli.Command{
		Meta: m, Name: "volume import", Args: "<volume> <source>", Min: 2, Max: 2, Predict: cli.PredictVolumes,
		Namespaced: true, MayLoseData: true, ReplacesCopy: true,
		Synopsis: "Copy a Docker volume or a directory into a volume",
		Description: `
Copies data from this computer into a volume. The source is a Docker volume, or a directory if it has a slash. It is not
changed, and no running container may write to it. If the job has not run yet, add its name to the volume's, as in
db-data_shop.

Owners, modes, links and times are kept. Sockets, devices, extended attributes, and the setuid and setgid bits of files
are left out.

Instances that use the volume restart with the new files. The data that they replace is kept for 5 days, and
'cube volume recover' brings it back. If the copy fails or is interrupted, nothing is changed.`,
		Example: `
$ cube volume import db-data_shop shop_db-data
$ cube volume import -node n2 uploads_shop ./uploads`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&to.Node, "node", "", "`Node` to copy to. Default: the node of the volume or its job, or else the one with the most memory.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			name, err := importTarget(ctx, s, cluster, args[0])
			if err != nil {
				return cli.Failed(err, "reading volume %q", args[0])
			}
			source, err := submit.OpenImportSource(ctx, s, args[1])
			if err == nil {
				err = (&volumeImport{s: s, cluster: cluster, source: source}).run(ctx, name, to)
			}
			if err != nil {
				return cli.Failed(err, "importing %q", args[1])
			}
			return nil
		},
	}
}

// importTarget returns the full name of a volume that need not exist.
func importTarget(ctx context.Context, s *cli.Session, cluster api.Cluster, arg string) (string, error) {
	if name, err := resolveVolume(ctx, s, cluster, "", arg); api.CodeOf(err) != api.CodeNotFound {
		return name, err
	}
	namespace, name, err := splitVolumeName(s, arg)
	if err != nil {
		return "", err
	}
	asked, err := api.AskedVolume(namespace, name)
	return asked.Name, err
}

// importReportEvery is the time between two lines about the progress of an upload.
const importReportEvery = 5 * time.Second

// volumeImport is one run of 'cube volume import'.
type volumeImport struct {
	s       *cli.Session
	cluster api.Cluster
	source  *submit.ImportSource

	entries  int
	bytes    int64
	reported time.Time
}

func (v *volumeImport) run(ctx context.Context, name string, to api.VolumeLocation) error {
	if err := v.source.RefuseWriter(ctx); err != nil {
		return err
	}
	move, err := cli.Write(ctx, v.s, func(ctx context.Context, w api.WriteMeta) (*api.VolumeMove, error) {
		return v.cluster.ImportVolume(ctx, name, to, w)
	})
	if err != nil {
		return err
	}
	m := wait.NewMonitor(v.s, v.cluster, cli.TimeoutFlag{}, false)
	m.Log(true, cli.Printable(fmt.Sprintf("Importing %s into volume %s on %s", v.source.Name, name, move.ToName)))
	v.s.PrintWarnings(move.Warnings)
	if err := v.upload(ctx, move); err != nil {
		v.abandon(ctx, m, move)
		return fmt.Errorf("%w. Nothing was changed", err)
	}
	if err := wait.ForVolumeMove(ctx, m, v.cluster, move); err != nil {
		return err
	}
	switch {
	case move.Failure != "":
		return fmt.Errorf("%s. Nothing was changed", move.Failure)
	case !move.Ended():
		m.Log(true, cli.Printable(restoreResult(move)))
		return ctx.Err()
	}
	m.Log(true, cli.Printable(fmt.Sprintf("Imported %s into volume %s", wording.Size(v.bytes), name)))
	logUndoHints(ctx, m, v.cluster, move)
	return nil
}

// upload sends the archive. It only returns an error if this computer could not write all of the archive. It logs
// other errors, and the caller finds the outcome in the move.
func (v *volumeImport) upload(ctx context.Context, move *api.VolumeMove) error {
	in, out := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		sent <- v.cluster.UploadVolume(ctx, move.ID, in, v.s.WriteMeta())
		in.Close()
	}()
	packErr := v.pack(ctx, out)
	out.CloseWithError(packErr)
	sendErr := <-sent
	sendEndedFirst := errors.Is(packErr, io.ErrClosedPipe)
	switch {
	case packErr != nil && (ctx.Err() != nil || !sendEndedFirst):
		return cmp.Or(ctx.Err(), packErr)
	case sendErr != nil && ctx.Err() == nil:
		v.s.LogStep(false, "%s", sendErr)
	}
	return nil
}

// abandon unlocks the volume for the next attempt. Without it, the servers would take up to a minute to give up.
func (v *volumeImport) abandon(ctx context.Context, m *wait.Monitor, move *api.VolumeMove) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CleanUpTimeout)
	defer cancel()
	_, _ = v.cluster.CancelVolumeMove(ctx, move.Volume.Name, api.VolumeLocation{Node: move.From}, v.s.WriteMeta())
	_ = wait.ForVolumeMove(ctx, m, v.cluster, move)
}

// pack writes the archive. It leaves out the end if anything fails, so that the node discards the rest.
func (v *volumeImport) pack(ctx context.Context, w io.Writer) error {
	buffer := bufio.NewWriterSize(w, 32<<10)
	compressor, _ := gzip.NewWriterLevel(buffer, gzip.BestSpeed) // only fails for an invalid level
	archive := tar.NewWriter(compressor)
	v.reported = v.s.Now()
	err := v.source.Walk(ctx, func(h *tar.Header, content io.Reader) error {
		if h.Typeflag == tar.TypeChar || h.Typeflag == tar.TypeBlock {
			v.s.LogStep(false, "leaving out the device %s", h.Name)
			return nil
		}
		v.entries++
		h.Format = tar.FormatPAX // The others round times to seconds.
		if err := archive.WriteHeader(h); err != nil || h.Typeflag != tar.TypeReg {
			return err
		}
		if _, err := io.CopyN(io.MultiWriter(archive, v), content, h.Size); err != nil {
			return fmt.Errorf("failed to copy %s: %w", h.Name, err)
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case v.entries <= 1: // The root directory is an entry too.
		return errors.New("the source is empty")
	}
	if err := v.source.RefuseWriter(ctx); err != nil { // A writer may have started in the meantime.
		return err
	}
	if err := archive.Close(); err != nil {
		return err
	}
	if err := compressor.Close(); err != nil {
		return err
	}
	return buffer.Flush()
}

// Write counts the content of the files, and shows the progress.
func (v *volumeImport) Write(p []byte) (int, error) {
	v.bytes += int64(len(p))
	if now := v.s.Now(); now.Sub(v.reported) >= importReportEvery {
		v.reported = now
		v.s.LogStep(false, "sent %s", wording.Size(v.bytes))
	}
	return len(p), nil
}
