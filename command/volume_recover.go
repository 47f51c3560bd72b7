package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newVolumeRecover(m *cli.Meta) *cli.Command {
	var o restoreWaitFlags
	var r api.VolumeRecovery
	return &cli.Command{
		Meta: m, Name: "volume recover", Args: "<volume> [copy]", Min: 1, Max: 2, Predict: cli.PredictVolumes,
		Namespaced: true, MayLoseData: true, ReplacesCopy: true,
		Synopsis: "Bring back data that was deleted or replaced",
		Description: `
Nodes keep data that was deleted or replaced for 5 days. This command brings it back, and starts the volume's instances
with it. It also switches to a copy that no instance uses, such as that of a lost machine that has returned.
'cube volume status' shows the copies. If there is only one, you can leave out its ID.

The volume's current data goes to the trash in turn, so you can change your mind. If the command fails, nothing is
changed, and the exit code is 2.`,
		Example: `
$ cube volume recover db-data
$ cube volume recover -accept-loss db-data_db db-data 7c1e04b9`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&r.Node, "node", "", "`Node` that has the copy.")
			f.StringVar(&r.Instance, "instance", "", "`Instance` that gets the copy, if several have such a volume.")
			cli.NoUndoVar(f, &r.NoUndo)
			o.declare(f)
		},
		Run: cli.OnCluster(&o.read, "recovering volume",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) error {
				if len(args) > 1 {
					r.Copy = args[1]
				}
				move, err := changeVolume(ctx, s, c, r.Node, args[0], c.RecoverVolume, r)
				if err != nil {
					return err
				}
				return o.follow(ctx, s, c, move, fmt.Sprintf("copy %.8s", move.Backup.ID))
			}),
	}
}

// undoHint says how to get a copy back from the trash.
func undoHint(t *api.TrashedCopy) string {
	return fmt.Sprintf("The old data is kept until %s. To bring it back, run 'cube volume recover %s %.8s'",
		t.Until.Format(trashTime), t.Volume, t.ID)
}

const trashTime = "2006-01-02 15:04 MST"

// printTrash lists the copies in the nodes' trash, if there are any.
func printTrash(s *cli.Session, f cli.Format, volumes []*api.VolumeView) {
	t := cli.NewTable("Name", "Copy", "Node", "Size", "Why", "Kept Until", "Path")
	t.NoTruncate = []string{"Name", "Copy"}
	t.Optional = []string{"Path"}
	for _, v := range volumes {
		for _, c := range v.Trash {
			why := "replaced "
			if c.Move == "" {
				why = "deleted "
			}
			size := show.VolumeSize(&api.VolumeView{NodeVolume: api.NodeVolume{Size: c.Size}})
			t.Add(c.Volume, f.ID(c.ID), show.VolumeNode(v), size, why+f.Ago(c.At), c.Until.Format(trashTime), c.Path)
		}
	}
	if len(t.Rows) > 0 {
		s.Section("Trash")
		s.PrintTable(f, t)
		s.Print("To bring a copy back, run 'cube volume recover <name> <copy>'\n")
	}
}
