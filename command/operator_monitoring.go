package command

import (
	"context"
	"io"

	"cube/website"
)

func newOperatorAlerts(m *Meta) *command {
	return &command{
		meta: m, name: "operator alerts", offline: true, synopsis: "Print alert rules for Prometheus",
		description: `
Prints a Prometheus rule file with alerts for problems, a missing leader and an unreachable cluster. The rules expect
Prometheus to discover the agents at /v1/metrics/targets.`,
		example: "$ cube operator alerts > cube-alerts.yml",
		run:     printFile(website.AlertRules()),
	}
}

func newOperatorDashboard(m *Meta) *command {
	return &command{
		meta: m, name: "operator dashboard", offline: true, synopsis: "Print a dashboard for Grafana",
		description: `
Prints a Grafana dashboard in JSON format. The dashboard expects Prometheus to discover the agents at
/v1/metrics/targets.`,
		example: "$ cube operator dashboard > cube-dashboard.json",
		run:     printFile(website.Dashboard()),
	}
}

func printFile(text string) func(context.Context, *session, []string) error {
	return func(_ context.Context, s *session, _ []string) error {
		_, err := io.WriteString(s.Stdout, text)
		return err
	}
}
