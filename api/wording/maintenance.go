package wording

import "cube/api"

// States of a route in which no request reaches the task.
const (
	RouteStopped      = "the job is stopped, so visitors get an error page"
	RouteScaledToZero = "the task is scaled to 0, so visitors get an error page"
)

// InMaintenance says how to end a host's maintenance.
func InMaintenance(host string) string {
	return "in maintenance. To end it, run 'cube route maintenance off " + host + "'"
}

// MaintenanceProblem keeps maintenance from being forgotten.
func MaintenanceProblem(job string, m api.Maintenance) api.Problem {
	return rated(api.Problem{Kind: api.KindMaintenance,
		Object: api.ProblemRoute, Name: m.Host, Summary: "In maintenance",
		Reason: "Visitors get a maintenance page instead of job " + job + ".",
		Hint:   "To end it, run 'cube route maintenance off " + m.Host + "'."})
}

// UnusablePassword explains why a route refuses everybody.
func UnusablePassword(secret string) string {
	return "the password is empty or unreadable, so all requests are refused. Run 'cube secret set " + secret + "'"
}

// PasswordAwaitsCertificate explains why a route with a password refuses plain HTTP.
const PasswordAwaitsCertificate = "signing in needs HTTPS, so plain HTTP is refused. There is no certificate yet"
