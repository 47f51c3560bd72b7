package command

import (
	"context"
	"errors"
	"fmt"

	"cube/api"
)

func newNotifyTest(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "operator notify test", args: "[name]", max: 1, synopsis: "Send a test message to webhooks",
		description: `
Makes the leader send a test message to the webhook of the named notify block, or to all webhooks. Test messages don't
count toward the hourly limit. Exits with code 1 if any webhook fails.`,
		example: "$ cube operator notify test ops",
		flags:   read.declareData,
		run: func(ctx context.Context, s *session, args []string) error {
			var results []api.NotifyTestResult
			send := func(ctx context.Context, s *session, c api.Cluster, _ []string) (_ []api.NotifyTestResult,
				err error) {
				results, err = sendTestNotification(ctx, s, c, args)
				return results, err
			}
			err := readAndShow(&read, "sending a test message", send, printNotifyTest)(ctx, s, args)
			if err != nil {
				return err
			}
			for _, r := range results {
				if r.Error != "" {
					err = exitCode(s.report(failed(errors.New(r.Error), "sending a test message to %q", r.Name)))
				}
			}
			return err
		},
	}
}

func sendTestNotification(ctx context.Context, s *session, c api.Cluster,
	args []string) ([]api.NotifyTestResult, error) {
	var r api.NotifyTestRequest
	if len(args) > 0 {
		r.Name = args[0]
	}
	return write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.NotifyTestResult, error) {
		return c.SendTestNotification(ctx, r, w)
	})
}

func printNotifyTest(s *session, _ format, results []api.NotifyTestResult) {
	for _, r := range results {
		if r.Error == "" {
			s.print(fmt.Sprintf("Sent a test message to %q\n", r.Name))
		}
	}
}
