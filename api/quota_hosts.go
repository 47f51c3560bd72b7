package api

import (
	"cmp"
	"slices"
	"strings"
)

// AnyHost can be passed to SetQuota as the only entry in Quota.Hosts to remove a namespace's host restriction.
const AnyHost = "*"

func removesHostLimit(hosts *[]string) bool {
	return hosts != nil && slices.Equal(*hosts, []string{AnyHost})
}

func checkHostLimit(hosts *[]string) error {
	if hosts == nil || removesHostLimit(hosts) {
		return nil
	}
	if len(*hosts) > maxEntries {
		return Errorf(CodeInvalid, "at most %d hosts are allowed, got %d", maxEntries, len(*hosts))
	}
	for _, host := range *hosts {
		if err := checkHost(host); err != nil {
			return Errorf(CodeInvalid, "invalid host %.80q: %w", host, err)
		}
	}
	return nil
}

// CheckClaim returns a *RouteError if the claim is for a host that q does not allow.
func (q Quota) CheckClaim(c RouteClaim) error {
	if q.Hosts == nil || c.Host == "" {
		return nil
	}
	for _, allowed := range *q.Hosts {
		if allowed == c.Host || IsWildcardHost(allowed) && strings.HasSuffix(c.Host, allowed[1:]) {
			return nil
		}
	}
	return c.Errorf("namespace %[1]s may not use host %[2]s (allowed: %[3]s). An admin can change this with "+
		"'cube namespace set %[1]s -hosts'", NamespaceOf(c.Job), c.Host,
		cmp.Or(Shorten(strings.Join(*q.Hosts, ", "), maxKey), "none"))
}
