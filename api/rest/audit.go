package rest

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"cube/api"
)

// AuditEntries returns the selected entries of the audit log. It returns [api.CodeTooOld] if entries that follow
// [api.AuditQuery.After] have been deleted.
func (c *Client) AuditEntries(ctx context.Context, q api.AuditQuery) (*api.AuditPage, error) {
	v := url.Values{"who": {q.Who}, "action": {q.Action}, "object": {q.Object}, "result": {string(q.Result)},
		"limit": {strconv.Itoa(q.Limit)}}
	for name, t := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !t.IsZero() {
			v.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	if q.After != nil {
		v.Set("after", strconv.FormatUint(*q.After, 10))
	}
	page, _, err := get[*api.AuditPage](ctx, c, "/v1/audit?"+v.Encode(), api.Query{})
	return page, err
}

// VerifyAudit checks the audit log's chain of hashes, and returns the result for each server's copy.
func (c *Client) VerifyAudit(ctx context.Context) (*api.AuditVerification, error) {
	v, _, err := get[*api.AuditVerification](ctx, c, "/v1/audit/verify", api.Query{})
	return v, err
}
