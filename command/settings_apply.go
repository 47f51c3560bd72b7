package command

import (
	"context"
	"flag"

	"cube/api"
)

// settingsApplication is a run of 'cube settings apply'.
type settingsApplication struct {
	read     readFlags
	onlyPlan bool
}

func newSettingsApply(m *Meta) *command {
	var a settingsApplication
	return &command{
		meta: m, name: "settings apply", args: "<file>", min: 1, max: 1, predict: predictFiles, mayLoseData: true,
		synopsis: "Replace the cluster's settings with a file's",
		description: `
Shows how the file differs from the cluster's settings, and replaces all of them. What the file leaves out goes back to
its default, so start from 'cube settings show' if you don't have the file. No server needs a restart.

The leader first tries each store, webhook, CA, DNS provider and sign-on provider whose access has changed. A new webhook
gets a test message. If anything fails, nothing changes. Removing a backup, notify, heartbeat, dns or oidc block or
eab_key needs -accept-loss, and so does lowering keep.

Write a credential as a string, as file("PATH") or as env("NAME"). Cube encrypts it, and never shows it again. To keep
the stored one, leave out its key. The command names each file and variable that it reads. To check a file from somebody
else, use -plan first.`,
		example: `
$ cube settings apply cluster.hcl
$ cube settings apply -plan cluster.hcl

backup {  # in cluster.hcl
  to                = "s3://s3.eu-west-1.amazonaws.com/acme-backups"
  access_key_id     = "AKIAIOSFODNN7EXAMPLE"
  secret_access_key = env("S3_SECRET")
}`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&a.onlyPlan, "plan", false, "Only show the differences.")
			a.read.declareData(f)
		},
		run: onCluster(&a.read, "applying the settings in", a.run),
	}
}

func (a *settingsApplication) run(ctx context.Context, s *session, c api.Cluster, args []string) error {
	settings, err := readSettings(s, args[0])
	if err != nil {
		return err
	}
	plan, err := retry(ctx, s, shouldRetryWrite, func() (*api.SettingsChange, error) {
		return c.PlanSettings(ctx, *settings)
	})
	if err != nil {
		return err
	}
	if !a.read.printsData() {
		a.printPlan(s, plan)
	}
	if !a.onlyPlan && len(plan.Blocks) > 0 {
		request := api.SettingsRequest{Settings: *settings, CheckIndex: plan.CheckIndex}
		if err := a.apply(ctx, s, c, request); err != nil {
			return err
		}
		plan.Losses = nil
	}
	_, err = a.read.emit(s, plan)
	return err
}

func (a *settingsApplication) printPlan(s *session, plan *api.SettingsChange) {
	if len(plan.Blocks) == 0 {
		s.print("No changes\n")
	}
	for _, d := range plan.Blocks {
		printDiff(s, d, 0, "")
	}
	if a.onlyPlan {
		for _, l := range plan.Losses {
			s.print(printable("Needs -accept-loss "+l.Name+": "+l.Message) + "\n")
		}
	}
}

func (a *settingsApplication) apply(ctx context.Context, s *session, c api.Cluster, r api.SettingsRequest) error {
	stop := s.showWork(ctx, "trying the new settings")
	_, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.SettingsChange, error) {
		return c.ApplySettings(ctx, r, w)
	})
	stop()
	if err == nil && !a.read.printsData() {
		s.print("Applied the settings\n")
	}
	return err
}
