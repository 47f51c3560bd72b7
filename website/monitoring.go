package website

import _ "embed"

//go:embed monitoring/alerts.yml
var alertRules string

//go:embed monitoring/dashboard.json
var dashboard string

// AlertRules returns a Prometheus rule file. Its unit tests are in monitoring/alerts_test.yml.
func AlertRules() string { return alertRules }

// Dashboard returns a Grafana dashboard in JSON format.
func Dashboard() string { return dashboard }
