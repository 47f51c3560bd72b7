package command

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/show"
)

func newVolumeStatus(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "volume status", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictVolumes,
		Namespaced: true,
		Synopsis:   "Show a volume and the instances that use it",
		Description: `
Shows a volume and the instances that use it. If multiple nodes have a volume with this name, shows all of them.`,
		Example: "$ cube volume status db-data",
		Flags:   read.Declare,
		Run: cli.ReadAndShow(&read, "reading volume %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]*api.VolumeView, error) {
				namespace, name, err := splitVolumeName(s, args[0])
				if err != nil {
					return nil, err
				}
				all, err := cli.Query(ctx, s, &read,
					func(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
						q.Prefix = name
						return c.ListVolumes(ctx, q)
					})
				found := slices.DeleteFunc(all, func(v *api.VolumeView) bool {
					named := v.Name == name || v.Label.Source == name
					return !named || !visibleIn(v, namespace)
				})
				if err == nil && len(found) == 0 {
					err = api.Errorf(api.CodeNotFound, "volume %q not found", args[0])
				}
				return found, err
			}, func(s *cli.Session, f cli.Format, found []*api.VolumeView) {
				existing := slices.DeleteFunc(slices.Clone(found), (*api.VolumeView).Deleted)
				if len(existing) == 0 {
					s.Print("The volume was deleted\n")
				}
				for i, v := range existing {
					if i > 0 {
						s.Print("\n")
					}
					printVolume(s, f, v)
				}
				printTrash(s, f, found)
			}),
	}
}

func printVolume(s *cli.Session, f cli.Format, v *api.VolumeView) {
	var b cli.Block
	known := func(state string) string {
		if v.Unknown {
			return string(api.StateUnknown)
		}
		return state
	}
	b.Add("Name", "%s", v.Name)
	b.Add("Node", "%s (%s), %s", cli.Printable(v.NodeName), f.ID(v.NodeID),
		known(cmp.Or(string(v.NodeStatus), "removed")))
	b.AddIf("Job", cli.Printable(v.Label.Owner))
	b.AddIf("Path", v.Path)
	if v.ID != "" {
		b.Add("Copy", "%s", cli.Printable(f.ID(v.ID)))
	}
	b.AddIf("State", string(v.State))
	b.Add("Access", "%s", show.AccessText(v))
	if list := v.Namespaces.String(); list != api.DefaultNamespace {
		b.Add("Namespaces", "%s", list)
	}
	b.Add("Size", "%s", show.VolumeSize(v))
	b.Add("Backup", "%s", show.LastBackup(f, v))
	b.AddIf("Standby", cli.Printable(v.Standby.Text))
	b.Add("From", "%s", cli.Printable(show.VolumeSource(v)))
	if !v.IsConfigured() {
		b.Add("Created", "%s", f.Ago(v.Made.At))
	}
	if !v.StartedEmpty.IsZero() {
		b.Add("Started Empty", "%s, although it had files before", f.Ago(v.StartedEmpty))
	}
	b.Add("Used By", "%s", v.Hold)
	if len(v.Bindings) > 0 {
		b.Add("Data Of", "%s", cli.Printable(show.BoundTo(v)))
	}
	if p := v.Problem; p != nil {
		b.Add("Problem", "%s", cli.Printable(p.Reason+" "+p.Hint))
	}
	if m := v.Move; m != nil {
		b.Add("Move", "%s", cli.Printable(moveDirection(m)+": "+show.VolumeMoveText(m)))
	}
	s.Print(b.Render(s.Style))
	for _, store := range v.Backups {
		printBackupStatus(s, f, store)
	}
	if len(v.Claims) == 0 {
		return
	}
	s.Section("Instances")
	t := cli.NewTable("ID", "Instance", "Access", "Desired", "Status")
	t.ColorColumn(4, s.Style.State)
	for _, c := range v.Claims {
		t.Add(f.ID(c.Allocation), c.Name, c.Access, c.Desired.String(), known(c.Phase.String()))
	}
	s.PrintTable(f, t)
}

func printBackupStatus(s *cli.Session, f cli.Format, store api.VolumeBackupStatus) {
	s.Section("Backups in " + cli.Printable(store.To))
	var b cli.Block
	switch {
	case !store.Stopped.IsZero():
		b.Add("Schedule", "one last backup is due, because the job stopped %s", f.Ago(store.Stopped))
	case store.Lag > 0:
		b.Add("Schedule", "within %s of a change", brief.Duration(store.Lag))
	case store.Every > 0:
		b.Add("Schedule", "every %s", brief.Duration(store.Every))
	default:
		b.Add("Schedule", "off")
	}
	if !store.LastGood.IsZero() {
		b.Add("Latest", "%s, %s", f.Ago(store.LastGood), wording.Size(store.Size))
		if !store.Unchanged.IsZero() {
			b.Add("Unchanged", "as of %s", f.Ago(store.Unchanged))
		}
		b.Add("Read Back", "%s", f.Ago(store.ReadBack))
	}
	b.AddIf("Not Continuous", cli.Printable(store.NotContinuous))
	if l := store.Log; l != nil {
		b.Add("Log", "%s", logPeriod(s, l))
		if !l.Gap.IsZero() {
			b.Add("Last Gap", "began at %s", localMoment(s, l.Gap))
		}
		b.AddIf("Log Error", cli.Printable(l.Error))
	}
	if !store.Newer.IsZero() {
		b.Add("Rolled Back", "the store has newer data, up to %s. To decide, see 'cube status'", localMoment(s, store.Newer))
	}
	b.AddIf("Error", cli.Printable(store.Error))
	b.AddIf("Damage", cli.Printable(store.Damage))
	s.Print(b.Render(s.Style))
}

func logPeriod(s *cli.Session, l *api.LogBackupStatus) string {
	since := localMoment(s, l.Since.Add(time.Second)) // localMoment drops fractions, so round up.
	switch {
	case l.Unknown:
		return "nothing is stored while the cluster has no leader"
	case l.Starting:
		return "waiting for PostgreSQL to accept connections"
	case l.Since.IsZero():
		return "waiting for a backup to start from"
	case l.Until.IsZero():
		return "any moment since " + since + ", at most " + brief.Duration(api.MaxLogLag) + " behind"
	case l.Until.Before(l.Since.Add(time.Second)):
		return "nothing is known to be stored after the backup"
	}
	return "any moment from " + since + " to " + localMoment(s, l.Until)
}
