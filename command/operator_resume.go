package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/internal/lib/signal"
)

const stillHeld = "The cluster is on hold. To end that, run 'cube operator resume'"

// resumption is a run of 'cube operator resume', or the end of a restore.
type resumption struct {
	read          cli.ReadFlags
	yes, onlyPlan bool
}

func newOperatorResume(m *cli.Meta) *cli.Command {
	var r resumption
	return &cli.Command{
		Meta: m, Name: "operator resume", ReadsInput: true,
		Synopsis: "End the hold after a restore of the cluster",
		Description: `
A cluster is on hold after 'cube operator backup restore' and 'cube operator raft recover', because its state may be out
of date. Nodes keep what they run, and no job with data is placed or stopped. The cluster writes to no store, calls
no webhook and changes no DNS.

This command gives the nodes up to 30 seconds to report, shows how they differ from the state, and asks once. Then the
instances that the state doesn't know stop, and absent nodes count as down. Jobs whose data is on such a node go on
waiting for it. To keep a newer version of a job, run its file with -detach first.`,
		Example: `
$ cube operator resume
$ cube operator resume -plan -json`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&r.onlyPlan, "plan", false, "Only show the differences.")
			f.BoolVar(&r.yes, "yes", false, "Do not ask for confirmation.")
			r.read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, _ []string) error {
			if err := r.read.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if err := r.run(ctx, s, cluster); err != nil {
				return cli.Failed(err, "resuming the cluster")
			}
			return nil
		},
	}
}

func (r *resumption) run(ctx context.Context, s *cli.Session, c api.Cluster) error {
	h, err := awaitReports(ctx, s, c)
	if err != nil {
		return err
	}
	printedData, err := r.read.Emit(s, h)
	if err != nil {
		return err
	}
	if !printedData {
		r.print(s, h)
	}
	if !h.Held || r.onlyPlan {
		return nil
	}
	if printedData && !r.yes {
		return errors.New("with -json or -t, add -yes or -plan")
	}
	if err := s.Confirm(r.yes, "Resume the cluster?"); err != nil {
		return err
	}
	_, err = cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (any, error) { return nil, c.Resume(ctx, w) })
	if err == nil && !printedData {
		s.Print("Resumed the cluster\n")
	}
	return err
}

func fetchHold(ctx context.Context, s *cli.Session, c api.Cluster) (*api.Hold, error) {
	return cli.Retry(ctx, s, cli.ShouldRetryWrite, func() (*api.Hold, error) { return c.Hold(ctx) })
}

// awaitReports returns once all nodes have reported or the servers have stopped waiting for them.
func awaitReports(ctx context.Context, s *cli.Session, c api.Cluster) (*api.Hold, error) {
	defer s.ShowWork(ctx, "waiting for the nodes to report")()
	for {
		h, err := fetchHold(ctx, s, c)
		if err != nil || h.Wait == 0 {
			return h, err
		}
		if !signal.Pause(ctx, min(h.Wait, time.Second)) {
			return nil, ctx.Err()
		}
	}
}

func (r *resumption) print(s *cli.Session, h *api.Hold) {
	if !h.Held {
		s.Print("The cluster is not on hold\n")
		return
	}
	s.Print(fmt.Sprintf("Nodes that have reported: %d of %d\n", h.Reported, h.Reported+len(h.Absent)))
	if len(h.Absent) > 0 {
		s.Print(cli.Printable("Absent: "+brief.List(h.Absent, 20)) + "\n")
		s.Print("An absent machine may have newer data, and may still write to it. Connect it first, or make sure that it is off.\n")
	}
	t := cli.NewTable("Difference", "Node", "After the Hold")
	t.NoTruncate = []string{"Difference", "After the Hold"}
	for _, o := range h.Orphans {
		t.Add(orphanText(&o), o.NodeName, orphanOutcome(&o))
	}
	for _, v := range h.Volumes {
		difference, outcome := volumeDifferenceTexts(&v)
		t.Add("volume "+v.Volume+" "+difference, v.NodeName, outcome)
	}
	if len(t.Rows) > 0 {
		s.Print("\n")
		s.PrintTable(r.read.Format(s), t)
		s.Print("\n")
	}
	s.Print("Tokens, roles and nodes that you revoked after this state was saved are valid again. Revoke them again.\n")
	s.Print("Machines that joined after that are not listed. They have to join again.\n")
	s.Print("Once it resumes, this cluster acts as the successor: it writes backups, calls webhooks and orders certificates.\n")
}

func orphanText(o *api.Orphan) string {
	text := fmt.Sprintf("newer %s, version %d", o.Instance, o.Version)
	if len(o.Writes) > 0 {
		text += ", writes to " + strings.Join(o.Writes, " and ")
	}
	return text
}

func orphanOutcome(o *api.Orphan) string {
	if o.RestoredVersion == 0 {
		return "stops, and nothing replaces it"
	}
	return fmt.Sprintf("stops, and version %d runs", o.RestoredVersion)
}

func volumeDifferenceTexts(v *api.VolumeDifference) (difference, outcome string) {
	switch v.Kind {
	case api.DifferenceNewer:
		return "has a newer copy", v.Job + " uses it"
	case api.DifferenceAbsent:
		return "is out of reach", v.Job + " waits, or run 'cube node recover " + v.NodeName + "'"
	case api.DifferenceMissing:
		return "was moved, replaced or deleted", v.Job + " waits for it"
	}
	return "is bound to no instance", "is kept"
}
