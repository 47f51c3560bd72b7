package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

// settingsApplication is a run of 'cube settings apply'.
type settingsApplication struct {
	read     cli.ReadFlags
	onlyPlan bool
}

func newSettingsApply(m *cli.Meta) *cli.Command {
	var a settingsApplication
	return &cli.Command{
		Meta: m, Name: "settings apply", Args: "<file>", Min: 1, Max: 1, Predict: cli.PredictFiles, MayLoseData: true,
		Synopsis: "Replace the cluster's settings with a file's",
		Description: `
Shows how the file differs from the cluster's settings, and replaces all of them. What the file leaves out goes back to
its default, so start from 'cube settings show' if you don't have the file. The network's range stays unless the file
sets one. No server needs a restart.

The leader first tries each store, webhook, CA, DNS provider and sign-on provider whose access has changed. A new webhook
gets a test message. If anything fails, nothing changes. Removing a backup, notify, heartbeat, dns or oidc block or
eab_key needs -accept-loss, and so does lowering keep. With the first store, all volumes get backups, and the command
saves the cluster's recovery key in ~/.config/cube.

Write a credential as a string, as file("PATH") or as env("NAME"). Cube encrypts it, and never shows it again. To keep
the stored one, leave out its key. The command names each file and variable that it reads. To check a file from somebody
else, use -plan first.`,
		Example: `
$ cube settings apply cluster.hcl
$ cube settings apply -plan cluster.hcl

backup {  # in cluster.hcl
  to                = "s3://s3.eu-west-1.amazonaws.com/acme-backups"
  access_key_id     = "AKIAIOSFODNN7EXAMPLE"
  secret_access_key = env("S3_SECRET")
}`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&a.onlyPlan, "plan", false, "Only show the differences.")
			a.read.DeclareData(f)
		},
		Run: cli.OnCluster(&a.read, "applying the settings in", a.run),
	}
}

func (a *settingsApplication) run(ctx context.Context, s *cli.Session, c api.Cluster, args []string) error {
	settings, err := readSettings(s, args[0])
	if err != nil {
		return err
	}
	plan, err := cli.Retry(ctx, s, cli.ShouldRetryWrite, func() (*api.SettingsChange, error) {
		return c.PlanSettings(ctx, *settings)
	})
	if err != nil {
		return err
	}
	if !a.read.PrintsData() {
		a.printPlan(s, plan)
	}
	if !a.onlyPlan && len(plan.Blocks) > 0 {
		request := api.SettingsRequest{Settings: *settings, CheckIndex: plan.CheckIndex}
		if err := a.apply(ctx, s, c, request); err != nil {
			return err
		}
		plan.Losses = nil
		if plan.FirstStore {
			a.saveRecoveryKey(ctx, s, c)
		}
	}
	_, err = a.read.Emit(s, plan)
	return err
}

func (a *settingsApplication) printPlan(s *cli.Session, plan *api.SettingsChange) {
	if len(plan.Blocks) == 0 {
		s.Print("No changes\n")
	}
	for _, d := range plan.Blocks {
		show.Diff(s, d, 0, "")
	}
	if a.onlyPlan {
		for _, l := range plan.Losses {
			s.Print(cli.Printable("Needs -accept-loss "+l.Name+": "+l.Message) + "\n")
		}
	}
}

func (a *settingsApplication) apply(ctx context.Context, s *cli.Session, c api.Cluster, r api.SettingsRequest) error {
	stop := s.ShowWork(ctx, "trying the new settings")
	_, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.SettingsChange, error) {
		return c.ApplySettings(ctx, r, w)
	})
	stop()
	if err == nil && !a.read.PrintsData() {
		s.Print("Applied the settings\n")
	}
	return err
}

// saveRecoveryKey only warns if it fails, because the settings have been applied.
func (a *settingsApplication) saveRecoveryKey(ctx context.Context, s *cli.Session, c api.Cluster) {
	path, err := fetchRecoveryKey(ctx, s, c)
	if err != nil {
		s.PrintWarnings([]api.Problem{{Summary: fmt.Sprintf("Nobody can read the backups without the recovery key, and saving it has failed: %v", err),
			Hint: "Run 'cube operator recovery-key', and keep the key in a password manager."}})
		return
	}
	to := s.Stdout
	if a.read.PrintsData() {
		to = s.Stderr
	}
	fmt.Fprintf(to, "Saved the recovery key in %s. Nobody can read the backups without it, so copy it to a password manager\n",
		cli.Printable(path))
}

func fetchRecoveryKey(ctx context.Context, s *cli.Session, c api.Cluster) (path string, _ error) {
	return cli.Retry(ctx, s, cli.ShouldRetryWrite, func() (string, error) {
		key, err := c.RecoveryKey(ctx)
		if err != nil {
			return "", err
		}
		status, _, err := c.ClusterStatus(ctx, api.Query{})
		if err != nil {
			return "", err
		}
		return s.SaveRecoveryKey(status.Cluster, key.Key)
	})
}
