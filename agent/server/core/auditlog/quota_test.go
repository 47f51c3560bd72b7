package auditlog_test

import (
	"testing"

	"cube/agent/server/core/auditlog"
	"cube/api"
	"cube/fsm"
)

func TestAuditShowsQuotaChange(t *testing.T) {
	change := api.Quota{CPU: new(int64(api.Unlimited)), Instances: new(int64)}
	object, detail := auditlog.DescribeCommand(&fsm.SetQuota{Namespace: "shop", Change: change})
	if object != "shop" || detail != "millicores=none instances=0" {
		t.Errorf("got %q, %q", object, detail)
	}
}
