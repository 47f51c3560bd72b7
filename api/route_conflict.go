package api

import (
	"cmp"
	"fmt"
)

// RouteClaim reserves a host and path, or a port on the edge nodes, for a single job.
type RouteClaim struct {
	Job, Task string
	Name      string // "example.com/shop", or "5432/tcp" for a port
	Host, TLS string // as in Route; empty for a port
	Block     string // the block that makes the claim, as in FieldError.Path
}

// RouteClaims returns the claims for the job's routes and exposed ports.
func (j *Job) RouteClaims() (claims []RouteClaim) {
	for _, t := range j.Tasks {
		for _, r := range t.Routes {
			claims = append(claims,
				RouteClaim{Job: j.Name, Task: t.Name, Name: r.Pattern(), Host: r.Host, TLS: r.TLS, Block: r.Block()})
		}
		for _, e := range t.Exposes {
			claims = append(claims, RouteClaim{Job: j.Name, Task: t.Name, Name: e.Name(t), Block: e.Block()})
		}
	}
	return claims
}

// StaticPortClaims returns the job's static ports. They only conflict with the exposed ports of other namespaces.
// Of a range, it only returns the first port and those that are exposed.
func (j *Job) StaticPortClaims(exposed []int) (claims []RouteClaim) {
	for _, t := range j.Tasks {
		for _, p := range t.Ports {
			if p.Static != 0 {
				claims = append(claims, p.Claim(j.Name, t.Name))
			}
			if p.Count <= 0 {
				continue
			}
			for _, number := range exposed {
				if p.Holds(number) {
					single := p
					single.Static = number
					claims = append(claims, single.Claim(j.Name, t.Name))
				}
			}
		}
	}
	return claims
}

// Claim returns the claim of a static port.
func (p Port) Claim(job, task string) RouteClaim {
	return RouteClaim{Job: job, Task: task, Name: fmt.Sprintf("%d/%s", p.Static, cmp.Or(p.Protocol, portTCP)),
		Block: fmt.Sprintf("port %q", p.Label)}
}

// ConflictWithStatic returns the error for exposing a port that another namespace has as a static port.
func (c RouteClaim) ConflictWithStatic(held RouteClaim) *RouteError {
	err := c.Errorf("port %s is a static port of job %q, which would get its traffic: stop that job, or choose another port", c.Name, held.Job)
	err.Owner = held.Job
	return err
}

// ConflictWithStopped returns the error for a host that a stopped job of another namespace has.
func (c RouteClaim) ConflictWithStopped(held RouteClaim) *RouteError {
	err := c.Errorf("%s belongs to the stopped job %q of another namespace: %s, purge that job, or run it without the route", held.Host, held.Job, c.otherHost())
	err.Owner = held.Job
	return err
}

// ConflictWithRollback returns the error for a host that a job of another namespace may still go back to.
func (c RouteClaim) ConflictWithRollback(held RouteClaim) *RouteError {
	err := c.Errorf("%s belongs to job %q of another namespace until a deployment without the route has succeeded: wait for that, or %s", held.Host, held.Job, c.otherHost())
	err.Owner = held.Job
	return err
}

// ConflictWithAssigned returns the error for a host that an administrator has assigned to another namespace.
func (c RouteClaim) ConflictWithAssigned(host string, namespace Root) *RouteError {
	err := c.Errorf("%s is reserved for namespace %s: choose another host, or ask an admin to change that namespace's -hosts or -preview-domain", host, namespace)
	err.Owner = namespace.Qualify("*")
	return err
}

// otherHost returns the advice for two routes that want the claim's host.
func (c RouteClaim) otherHost() string {
	if c.Host == PublicIPHost {
		return "give one of the two a host name"
	}
	return "choose another host"
}

// Errorf returns a *RouteError that rejects the claim.
func (c RouteClaim) Errorf(format string, args ...any) *RouteError {
	path := []string{fmt.Sprintf("task %q", c.Task), c.Block, ""}
	return &RouteError{Claim: c, Field: &FieldError{path, fmt.Errorf(format, args...)}}
}

// RouteError explains why a claim was rejected.
type RouteError struct {
	Claim RouteClaim
	Owner string // the job that holds a conflicting claim, if any, or a namespace as "shop:*"; also named in Field
	Field *FieldError
}

func (e *RouteError) Error() string { return e.Field.Error() }
func (e *RouteError) Unwrap() error { return e.Field }

// WithoutOwner returns a version of the error for callers that are not allowed to see the owner's namespace.
func (e *RouteError) WithoutOwner() *RouteError {
	if e.Claim.Host == "" {
		return e.Claim.Errorf("port %s is already used by another namespace: choose another port", e.Claim.Name)
	}
	return e.Claim.Errorf("host %s is already used by another namespace: %s", e.Claim.Host, e.Claim.otherHost())
}

// ConflictWith returns an error describing the conflict between c and an existing claim. See RouteClaimSet.
func (c RouteClaim) ConflictWith(held RouteClaim) (err *RouteError) {
	owner := fmt.Sprintf("job %q", held.Job)
	if held.Job == c.Job {
		owner = fmt.Sprintf("task %q", held.Task)
	}
	switch {
	case c.Host == "":
		err = c.Errorf("port %s is already exposed by %s: remove that expose block, or choose another port",
			c.Name, owner)
	case c.Name == held.Name:
		err = c.Errorf("%s is already routed to %s: remove that route, or %s", c.Name, owner, c.otherHost())
	case NamespaceOf(c.Job) != NamespaceOf(held.Job):
		err = c.Errorf("%s already uses %s, and namespaces cannot share a host: %s", owner, held.Host, c.otherHost())
	default:
		err = c.Errorf("all routes for %s must have the same tls setting, but %s of %s has tls = %q", c.Host,
			held.Block, owner, cmp.Or(held.TLS, routeTLSAuto))
	}
	err.Owner = held.Job
	return err
}

// RouteClaimSet holds claims that are compatible with each other. The zero value is empty. Two claims conflict if they
// have the same name, if they specify different TLS settings for the same host, or if they are in different namespaces
// and can match the same host. Paths on the same host share cookies and a certificate, so they can't be isolated from
// each other.
type RouteClaimSet struct {
	byName, byHost map[string]RouteClaim
	// byWildcard maps each wildcard to the claims whose hosts it would match. Each entry holds at most two claims, from
	// different namespaces. Two are enough to detect a conflict, because at least one of them will differ in namespace
	// from any new claim.
	byWildcard map[string][]RouteClaim
}

// Add adds the claims in order. It returns a *RouteError for the first one that conflicts with the set.
func (s *RouteClaimSet) Add(claims ...RouteClaim) error {
	for _, c := range claims {
		if held, found := s.Conflict(c); found {
			return c.ConflictWith(held)
		}
		if s.byName == nil {
			*s = RouteClaimSet{map[string]RouteClaim{}, map[string]RouteClaim{}, map[string][]RouteClaim{}}
		}
		s.byName[c.Name] = c
		if c.Host == "" {
			continue
		}
		s.byHost[c.Host] = c
		wildcard := WildcardFor(c.Host)
		have := s.byWildcard[wildcard]
		secondNamespace := len(have) == 1 && c.inOtherNamespaceThan(have[0])
		if len(have) == 0 || secondNamespace {
			s.byWildcard[wildcard] = append(have, c)
		}
	}
	return nil
}

// Conflict returns a claim in the set that conflicts with c. It runs in constant time.
func (s *RouteClaimSet) Conflict(c RouteClaim) (RouteClaim, bool) {
	if other, ok := s.byName[c.Name]; ok {
		return other, true
	}
	if other, ok := s.byHost[c.Host]; ok && c.TLS != other.TLS {
		return other, true
	}
	return s.SharedHost(c)
}

// SharedHost returns a claim of another namespace that can match the same host as c.
func (s *RouteClaimSet) SharedHost(c RouteClaim) (RouteClaim, bool) {
	if other, ok := s.byHost[c.Host]; ok && c.inOtherNamespaceThan(other) {
		return other, true
	}
	if other, ok := s.byHost[WildcardFor(c.Host)]; ok && c.inOtherNamespaceThan(other) {
		return other, true
	}
	for _, other := range s.byWildcard[c.Host] {
		if c.inOtherNamespaceThan(other) {
			return other, true
		}
	}
	return RouteClaim{}, false
}

func (c RouteClaim) inOtherNamespaceThan(other RouteClaim) bool {
	return NamespaceOf(c.Job) != NamespaceOf(other.Job)
}
