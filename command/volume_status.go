package command

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
)

func newVolumeStatus(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "volume status", args: "<name>", min: 1, max: 1, predict: predictVolumes,
		namespaced: true,
		synopsis:   "Show a volume and the instances that use it",
		description: `
Shows a volume and the instances that use it. If multiple nodes have a volume with this name, shows all of them.`,
		example: "$ cube volume status db-data",
		flags:   read.declare,
		run: readAndShow(&read, "reading volume %q", func(ctx context.Context, s *session, c api.Cluster,
			args []string) ([]*api.VolumeView, error) {
			namespace, name, err := splitVolumeName(s, args[0])
			if err != nil {
				return nil, err
			}
			all, err := query(ctx, s, &read, func(ctx context.Context, q api.Query) ([]*api.VolumeView,
				api.ReadMeta, error) {
				q.Prefix = name
				return c.ListVolumes(ctx, q)
			})
			found := slices.DeleteFunc(all, func(v *api.VolumeView) bool {
				named := v.Name == name || v.Label.Source == name
				return !named || (namespace != "" && !usableIn(v, namespace))
			})
			if err == nil && len(found) == 0 {
				err = api.Errorf(api.CodeNotFound, "volume %q not found", args[0])
			}
			return found, err
		}, func(s *session, f format, found []*api.VolumeView) {
			existing := slices.DeleteFunc(slices.Clone(found), (*api.VolumeView).Deleted)
			if len(existing) == 0 {
				s.print("The volume was deleted\n")
			}
			defer printTrash(s, f, found)
			for i, v := range existing {
				if i > 0 {
					s.print("\n")
				}
				printVolume(s, f, v)
			}
		}),
	}
}

func printVolume(s *session, f format, v *api.VolumeView) {
	var b block
	b.add("Name", "%s", v.Name)
	b.add("Node", "%s (%s), %s", printable(v.NodeName), f.id(v.NodeID), cmp.Or(v.NodeStatus, "removed"))
	b.addIf("Job", printable(v.Label.Owner))
	b.addIf("Path", v.Path)
	if v.ID != "" {
		b.add("Copy", "%s", printable(f.id(v.ID)))
	}
	b.addIf("State", string(v.State))
	b.add("Access", "%s", accessText(v))
	if list := v.Namespaces.String(); list != api.DefaultNamespace {
		b.add("Namespaces", "%s", list)
	}
	b.add("Size", "%s", volumeSize(v))
	b.add("Backup", "%s", lastBackup(f, v))
	b.add("From", "%s", printable(volumeSource(v)))
	if v.Made != nil {
		b.add("Created", "%s", f.ago(v.Made.At))
	}
	if !v.StartedEmpty.IsZero() {
		b.add("Started Empty", "%s, although it had files before", f.ago(v.StartedEmpty))
	}
	b.add("Used By", "%s", v.Hold)
	if len(v.Bindings) > 0 {
		b.add("Data Of", "%s", printable(boundTo(v)))
	}
	if p := v.Problem; p != nil {
		b.add("Problem", "%s", printable(p.Reason+" "+p.Hint))
	}
	if m := v.Move; m != nil {
		b.add("Move", "%s", printable(moveDirection(m)+": "+volumeMoveText(m)))
	}
	s.print(b.render(s.style))
	for _, store := range v.Backups {
		printBackupStatus(s, f, store)
	}
	if len(v.Claims) == 0 {
		return
	}
	s.section("Instances")
	t := newTable("ID", "Instance", "Access", "Desired", "Status")
	t.colorColumn(4, s.style.state)
	for _, c := range v.Claims {
		t.add(f.id(c.Allocation), c.Name, c.Access, c.Desired.String(), c.Phase.String())
	}
	s.printTable(f, t)
}

func printBackupStatus(s *session, f format, store api.VolumeBackupStatus) {
	s.section("Backups in " + printable(store.To))
	var b block
	switch {
	case !store.Stopped.IsZero():
		b.add("Schedule", "one last backup is due, because the job stopped %s", f.ago(store.Stopped))
	case store.Every > 0:
		b.add("Schedule", "every %s", brief.Duration(store.Every))
	default:
		b.add("Schedule", "off")
	}
	if !store.LastGood.IsZero() {
		b.add("Latest", "%s, %s", f.ago(store.LastGood), wording.Size(store.Size))
		b.add("Read Back", "%s", f.ago(store.ReadBack))
	}
	if l := store.Log; l != nil {
		b.add("Log", "%s", logPeriod(s, l))
		if !l.Gap.IsZero() {
			b.add("Last Gap", "began at %s", localMoment(s, l.Gap))
		}
		b.addIf("Log Error", printable(l.Error))
	}
	b.addIf("Error", printable(store.Error))
	b.addIf("Damage", printable(store.Damage))
	s.print(b.render(s.style))
}

func logPeriod(s *session, l *api.LogBackupStatus) string {
	since := localMoment(s, l.Since.Add(time.Second))
	switch {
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
