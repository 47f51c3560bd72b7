package auditlog

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/fsm"
)

// Size limits for the fields of an audit entry, in bytes.
const (
	MaxObject = 4096 // a file can contain many jobs
	MaxText   = 256
)

// About returns a copy of w with the given object and details set on its audit entry. Use it when the request path does
// not contain the object's name, or contains only an ID prefix.
func About(w api.WriteMeta, object, detail string) api.WriteMeta {
	if w.Audit != nil {
		e := *w.Audit
		e.Object = object
		e.Detail = detail
		w.Audit = &e
	}
	return w
}

// DescribeCommand selects the command fields to include in the audit log. Nothing else is recorded, so new commands and
// fields cannot leak secrets into the log.
func DescribeCommand(body fsm.Body) (object, detail string) {
	switch b := body.(type) {
	case *fsm.RegisterJobs:
		return DescribeJobs(b.Jobs), ""
	case *fsm.ScaleJob:
		return b.Name, Fields("task", b.Task, "count", b.Count)
	case *fsm.SetQuota:
		return b.Namespace, describeQuota(b.Change)
	case *fsm.RevertJob:
		var others []string
		for _, a := range b.Admitted {
			if a.Job != b.Name {
				others = append(others, a.Job)
			}
		}
		return b.Name, Fields("to", b.To, "with", strings.Join(others, ","))
	case *fsm.RevertSecret:
		if b.To != 0 {
			return b.Name, Fields("to", b.To)
		}
	case *fsm.TagVersion:
		return b.Name, Fields("version", b.Version, "tag", b.Tag, "remove", b.Remove)
	case *fsm.SetEligibility:
		return "", Fields("eligible", !b.Ineligible)
	case *fsm.AcceptMember:
		return b.Member.Name, Fields("role", b.Member.Role, "id", b.Member.ID,
			"invitation", fmt.Sprintf("%.8s", b.Invitation), "edge", trueOrEmpty(b.Member.Edge))
	case *fsm.InviteMachines:
		i := b.Invitation
		return fmt.Sprintf("%.8s", i.ID), Fields("role", i.Role, "count", i.Remaining, "edge", trueOrEmpty(i.Edge))
	case *fsm.RenameNode:
		return "", Fields("name", b.Name)
	case *fsm.SetEdgePermission:
		return "", Fields("allowed", b.Allowed)
	case *fsm.SetCertificate:
		c := b.Certificate
		return c.Name, Fields("cert_secret", c.ChainSecret, "key_secret", c.KeySecret,
			"hosts", strings.Join(c.Hosts, ","))
	case *fsm.GrantRole:
		return b.Who, DescribeGrant(b.GrantRequest)
	case *fsm.RevokeRoles:
		return b.Who, Fields("role", b.Role, "namespace", b.Namespace, "keep-tokens", trueOrEmpty(b.KeepTokens))
	}
	return "", ""
}

func trueOrEmpty(b bool) string {
	if b {
		return "true"
	}
	return ""
}

// DescribeJobs returns the object of an entry about the jobs.
func DescribeJobs(jobs []*api.Job) string {
	var names []string
	for _, j := range jobs {
		names = append(names, j.Name)
	}
	return strings.Join(names, " ")
}

// DescribeGrant returns the detail of an entry about a grant.
func DescribeGrant(r api.GrantRequest) string {
	duration := ""
	if r.For > 0 {
		duration = brief.Duration(r.For)
	}
	return Fields("role", r.Role, "namespace", cmp.Or(r.Namespace, "*"), "for", duration)
}

func describeQuota(change api.Quota) string {
	limit := func(n *int64) any {
		switch {
		case n == nil:
			return ""
		case *n == api.Unlimited:
			return "none"
		}
		return *n
	}
	stored := limit(change.Stored)
	if stored == "none" {
		stored = "default"
	}
	hosts := ""
	if change.Hosts != nil {
		hosts = "[" + brief.Text(strings.Join(*change.Hosts, ","), api.MaxReason) + "]"
	}
	return Fields("millicores", limit(change.CPU), "memory_mib", limit(change.Memory),
		"instances", limit(change.Instances), "stored_mib", stored, "hosts", hosts)
}

// Fields formats pairs of keys and values as key=value. It omits empty values.
func Fields(pairs ...any) string {
	var fields []string
	for i := 0; i < len(pairs); i += 2 {
		if value := fmt.Sprint(pairs[i+1]); value != "" {
			fields = append(fields, fmt.Sprintf("%s=%s", pairs[i], value))
		}
	}
	return strings.Join(fields, " ")
}

// credentialPattern matches tokens and invitations, which users sometimes paste into name fields by mistake.
var credentialPattern = regexp.MustCompile(`(cube_|cube1-\w{20,}-)[\w-]{16,}`)

// Text removes credentials from a user's text, and shortens it to limit bytes.
func Text(text string, limit int) string {
	return brief.Text(credentialPattern.ReplaceAllString(text, "${1}(redacted)"), limit)
}
