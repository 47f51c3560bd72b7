package command

import (
	"context"
	"errors"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newNotifyTest(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "operator notify test", Args: "[name]", Max: 1, Synopsis: "Send a test message to webhooks",
		Description: `
Makes the leader send a test message to the webhook of the named notify block, or to all webhooks. Test messages don't
count toward the hourly limit. Exits with code 1 if any webhook fails.`,
		Example: "$ cube operator notify test ops",
		Flags:   read.DeclareData,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			var results []api.NotifyTestResult
			send := func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (_ []api.NotifyTestResult,
				err error) {
				results, err = sendTestNotification(ctx, s, c, args)
				return results, err
			}
			err := cli.ReadAndShow(&read, "sending a test message", send, printNotifyTest)(ctx, s, args)
			if err != nil {
				return err
			}
			for _, r := range results {
				if r.Error != "" {
					failure := cli.Failed(errors.New(r.Error), "sending a test message to %q", r.Name)
					err = cli.ExitCode(s.Report(failure))
				}
			}
			return err
		},
	}
}

func sendTestNotification(ctx context.Context, s *cli.Session, c api.Cluster,
	args []string) ([]api.NotifyTestResult, error) {
	var r api.NotifyTestRequest
	if len(args) > 0 {
		r.Name = args[0]
	}
	return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.NotifyTestResult, error) {
		return c.SendTestNotification(ctx, r, w)
	})
}

func printNotifyTest(s *cli.Session, _ cli.Format, results []api.NotifyTestResult) {
	for _, r := range results {
		if r.Error == "" {
			s.Print(fmt.Sprintf("Sent a test message to %q\n", r.Name))
		}
	}
}
