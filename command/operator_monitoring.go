package command

import (
	"context"
	"io"

	"cube/command/cli"
	"cube/website"
)

func newOperatorAlerts(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "operator alerts", Offline: true, Synopsis: "Print alert rules for Prometheus",
		Description: `
Prints a Prometheus rule file with alerts for problems, a missing leader and an unreachable cluster. The rules expect
Prometheus to discover the agents at /v1/metrics/targets.`,
		Example: "$ cube operator alerts > cube-alerts.yml",
		Run:     printFile(website.AlertRules()),
	}
}

func newOperatorDashboard(m *cli.Meta) *cli.Command {
	return &cli.Command{
		Meta: m, Name: "operator dashboard", Offline: true, Synopsis: "Print a dashboard for Grafana",
		Description: `
Prints a Grafana dashboard in JSON format. The dashboard expects Prometheus to discover the agents at
/v1/metrics/targets.`,
		Example: "$ cube operator dashboard > cube-dashboard.json",
		Run:     printFile(website.Dashboard()),
	}
}

func printFile(text string) func(context.Context, *cli.Session, []string) error {
	return func(_ context.Context, s *cli.Session, _ []string) error {
		_, err := io.WriteString(s.Stdout, text)
		return err
	}
}
