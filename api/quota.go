package api

import (
	"cmp"
	"slices"
	"strings"

	"cube/api/brief"
	"cube/api/reason"
)

// Quota limits the total resources that a namespace's instances may reserve. A nil field means no limit.
type Quota struct {
	CPU       *int64 `json:",omitempty"` // thousandths of a core
	Memory    *int64 `json:",omitempty"` // MiB
	Instances *int64 `json:",omitempty"` // number of non-terminal instances
	// Stored limits the MiB that the namespace's jobs, secrets and image names take in the state. Unlike the other
	// limits, it has a default; see StoredLimit.
	Stored *int64 `json:",omitempty"`
	// Hosts lists the hosts that new routes may use. "*.example.com" allows all subdomains of example.com, at any
	// depth. The list also reserves them; see ReservedFrom.
	Hosts *[]string `json:",omitempty"`
	// Previews is the number of previews that the namespace may have. Unlike the other limits, nil allows none. A
	// namespace that allows previews can't have jobs of its own, because every branch can read its secrets.
	Previews *int64 `json:",omitempty"`
	// PreviewDomain is the domain below which the previews get their hosts. It is set if Previews is.
	PreviewDomain string `json:",omitempty"`
}

// Unlimited can be passed to SetQuota to remove a limit. It is also a value of Resources.MemoryMax.
const Unlimited = -1

// CheckChange validates the argument to SetQuota.
func (q Quota) CheckChange() error {
	if q == (Quota{}) {
		return Errorf(CodeInvalid, "a quota must set at least one of CPU, Memory, Instances, Stored, Hosts or Previews")
	}
	for _, limit := range []*int64{q.CPU, q.Memory, q.Instances, q.Stored, q.Previews} {
		if limit != nil && *limit < Unlimited {
			return Errorf(CodeInvalid, "quota limits must be non-negative, or -1 for no limit, got %d", *limit)
		}
	}
	if err := checkHostLimit(q.Hosts); err != nil {
		return err
	}
	return q.checkPreviews()
}

// With returns the result of applying a change to q.
func (q Quota) With(change Quota) Quota {
	pick := func(old, next *int64) *int64 {
		if next != nil && *next == Unlimited {
			return nil
		}
		return cmp.Or(next, old)
	}
	hosts := cmp.Or(change.Hosts, q.Hosts)
	if removesHostLimit(hosts) {
		hosts = nil
	}
	previews, domain := pick(q.Previews, change.Previews), change.PreviewDomain
	if previews != nil {
		domain = cmp.Or(domain, q.PreviewDomain)
	}
	return Quota{
		CPU:           pick(q.CPU, change.CPU),
		Memory:        pick(q.Memory, change.Memory),
		Instances:     pick(q.Instances, change.Instances),
		Stored:        pick(q.Stored, change.Stored),
		Hosts:         hosts,
		Previews:      previews,
		PreviewDomain: domain,
	}
}

// StoredLimit returns how many bytes the namespace with this quota may store.
func (q Quota) StoredLimit(namespace Root) int64 {
	switch {
	case q.Stored != nil:
		return min(*q.Stored, maxResource) << 20
	case namespace == DefaultNamespace: // A cluster with a single team keeps everything here.
		return 1 << 30
	}
	return 64 << 20 // about a thousand ordinary jobs with ten versions each
}

// QuotaUsage is the total amount of resources reserved by a set of non-terminal instances.
type QuotaUsage struct {
	CPU       int64 // thousandths of a core
	Memory    int64 // MiB
	Instances int64 // number of non-terminal instances
}

// Add returns the sum of u and o.
func (u QuotaUsage) Add(o QuotaUsage) QuotaUsage {
	return QuotaUsage{u.CPU + o.CPU, u.Memory + o.Memory, u.Instances + o.Instances}
}

// AddInstances adds n instances of the given size to u. n may be negative.
func (u QuotaUsage) AddInstances(n int64, each Resources) QuotaUsage {
	return u.Add(QuotaUsage{n * each.CPU, n * each.Memory, n})
}

// QuotaStatus is a namespace's quota and current usage. The zero value has no limits.
type QuotaStatus struct {
	Quota Quota
	Used  QuotaUsage
}

// Limited reports whether there is a limit on resources or instances.
func (s *QuotaStatus) Limited() bool {
	return cmp.Or(s.Quota.CPU, s.Quota.Memory, s.Quota.Instances) != nil
}

// Fits reports whether the quota allows another instance of the given size.
func (s *QuotaStatus) Fits(ask Resources) bool {
	return !exceeds(s.Used.Instances+1, s.Quota.Instances) && !exceeds(s.Used.CPU+ask.CPU, s.Quota.CPU) &&
		!exceeds(s.Used.Memory+ask.Memory, s.Quota.Memory)
}

// Remaining returns how far the usage is below the limits.
func (s *QuotaStatus) Remaining() RemainingQuota {
	left := func(limit *int64, used int64) *int64 {
		if limit == nil {
			return nil
		}
		return new(max(0, *limit-used))
	}
	return RemainingQuota{left(s.Quota.CPU, s.Used.CPU), left(s.Quota.Memory, s.Used.Memory),
		left(s.Quota.Instances, s.Used.Instances)}
}

// Shortfall returns the limits that another instance of the given size would exceed, or "" if it fits.
func (s *QuotaStatus) Shortfall(ask Resources) Reason {
	var all []Reason
	if exceeds(s.Used.Instances+1, s.Quota.Instances) {
		all = append(all, reason.QuotaInstances.New(s.Used.Instances, *s.Quota.Instances))
	}
	if exceeds(s.Used.CPU+ask.CPU, s.Quota.CPU) {
		all = append(all, reason.QuotaCPU.New(s.Used.CPU, *s.Quota.CPU, ask.CPU))
	}
	if exceeds(s.Used.Memory+ask.Memory, s.Quota.Memory) {
		all = append(all, reason.QuotaMemory.New(s.Used.Memory, *s.Quota.Memory, ask.Memory))
	}
	return reason.Join(all...)
}

// Exceeded reports whether the usage is above any limit, for example because the limit was lowered.
func (s *QuotaStatus) Exceeded() bool {
	return exceeds(s.Used.Instances, s.Quota.Instances) || exceeds(s.Used.CPU, s.Quota.CPU) ||
		exceeds(s.Used.Memory, s.Quota.Memory)
}

func exceeds(amount int64, limit *int64) bool { return limit != nil && amount > *limit }

// OverQuota reports whether instances are missing because of the namespace's quota.
func (e Explanation) OverQuota() bool { return len(e.Filters) > 0 && e.Filters[0].Kind == FilterQuota }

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
		if coversHost(allowed, c.Host) {
			return nil
		}
	}
	namespace := RootNamespaceOf(c.Job)
	allowed := cmp.Or(brief.Text(strings.Join(*q.Hosts, ", "), maxKey), "none")
	err := Errorf(CodeForbidden, "namespace %s may not use host %s (allowed: %s)", namespace, c.Host, allowed).
		WithHint("An admin can change this with 'cube namespace set %s -hosts'", namespace)
	return c.Errorf("%w", err)
}

func coversHost(entry, host string) bool {
	if entry == host {
		return true
	}
	return IsWildcardHost(entry) && strings.HasSuffix(host, entry[1:])
}

// ReservedFrom returns a host that the route's host matches and that q reserves, or "". q reserves a host if it has a
// more specific entry for that host than the claimant's quota has. Namespaces with the same entry share its hosts.
func (q Quota) ReservedFrom(claimant Quota, host string) string {
	if q.hostSpecificity(host) > claimant.hostSpecificity(host) {
		return host
	}
	if q.Hosts == nil || !IsWildcardHost(host) {
		return ""
	}
	for _, entry := range *q.Hosts {
		if WildcardFor(entry) == host && q.hostSpecificity(entry) > claimant.hostSpecificity(entry) {
			return entry
		}
	}
	return ""
}

// hostSpecificity returns how many characters of a host the narrowest entry of q spells out, or 0 if none covers
// it.
func (q Quota) hostSpecificity(host string) (most int) {
	if q.PreviewDomain != "" && WildcardFor(host) == "*."+q.PreviewDomain {
		most = len("." + q.PreviewDomain)
	}
	if q.Hosts == nil {
		return most
	}
	for _, entry := range *q.Hosts {
		if coversHost(entry, host) {
			most = max(most, len(strings.TrimPrefix(entry, "*")))
		}
	}
	return most
}
