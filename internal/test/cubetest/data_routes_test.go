package cubetest

import (
	"regexp"
	"strings"
	"testing"

	"cube/agent/httpapi"
)

// irrelevantRoutes returns the write routes that the operator needn't use, by the reason why they can't endanger data.
func irrelevantRoutes() map[string]string {
	return map[string]string{
		"it changes nothing": `/plan /simulate /validate /fmt /variables /rebalance/plan /operator/notify/test
			/volumes/{name}/backups/data /operator/settings/plan /operator/backups/find`,
		"it only decides who may use the API": `/access/grants /access/grants/revoke /access/tokens
			/access/tokens/{id}/revoke /access/invitations /access/codes /access/login
			/access/logout /access/sign-in /access/sso/start /access/sso/finish /access/sso/exchange`,
		"it only decides which machines may join": `/trust/accept /trust/invitations /trust/invitations/{id}/revoke
			/trust/rotate`,
		"it only affects traffic": `/jobs/{name}/maintenance /certificates/{name} /certificates/{name}/delete
			/certificates/{name}/renew /nodes/{id}/edge /routes/adopt`,
		"it only affects the images in the store":                         `/images /images/uploads /images/uploads/{digest} /images/delete`,
		"it only affects which servers vote":                              `/operator/leave /operator/restart-lock`,
		"it has the same effects as /operator/snapshot":                   `/operator/backups/{name}/restore`,
		"it releases locks with the same command as /nodes/{id}/recovery": `/nodes/{id}/unlock`,
		// TestOneCommandAfterTwoLostMachines checks this.
		"it only begins a hold, as /operator/snapshot does": `/operator/raft/recover`,
		// TestSetSeveralSecrets in package command checks this.
		"it has the same effects as /secrets/{name}": `/secrets`,
		// TestRemovingAServerGuardsItsData in package command checks this.
		"it removes a node with the same command as /nodes/{id}/remove": `/operator/raft/peers/{id}/remove`,
		"it only changes a label, and data is bound to IDs":             `/jobs/{name}/tag /nodes/{id}/rename`,
		"it stops no running instance":                                  `/namespaces/{name}/quota /agent/reload`,
		"it runs the user's own program, with the mounts that the job already has": `/allocations/{id}/exec
			/jobs/{name}/console /jobs/{name}/dispatch`,
	}
}

// TestOperatorUsesEveryWriteRoute runs each of the operator's commands, and looks at the requests that they send.
func TestOperatorUsesEveryWriteRoute(t *testing.T) {
	var requests string
	withOperator(t, 1, func(o *operator) {
		for _, c := range o.commands() {
			if c.weight > 0 {
				o.step(c.do, o.apps[0])
			}
		}
		requests = o.requests.String()
	})
	replay(t, func(o *operator, db *app) { // The upload only follows if the operator consents.
		o.importRows(db)
		o.rebuildServers()
		requests += o.requests.String()
	})
	withOperator(t, 5, func(o *operator) {
		o.consents = true
		m := o.machineOf("db")
		o.lose(m)
		o.insist("node recover " + m.Name)
		requests += o.requests.String()
	})
	irrelevant := map[string]bool{}
	for _, paths := range irrelevantRoutes() {
		for path := range strings.FieldsSeq(paths) {
			irrelevant["/v1"+path] = true
		}
	}
	parameter := regexp.MustCompile(`\{\w+\}`)
	for _, route := range httpapi.Routes() {
		method, path, _ := strings.Cut(route.Pattern, " ")
		if method == "GET" {
			continue
		}
		request := regexp.MustCompile("(?m)^" + parameter.ReplaceAllString(route.Pattern, `[^/\n]+`) + "$")
		switch {
		case irrelevant[path]:
			delete(irrelevant, path) // A second method needs its own decision.
		case !request.MatchString(requests):
			t.Errorf("the operator never uses %s: add it to operator.commands, or to irrelevantRoutes", route.Pattern)
		}
	}
	for path := range irrelevant {
		t.Errorf("%s is not a write route: remove it from irrelevantRoutes", path)
	}
}
