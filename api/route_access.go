package api

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxRate is more than one address can send to an edge in a second.
const maxRate = 1_000_000

// Rate returns the parts of RateLimit. Both are 0 if it is empty or invalid.
func (r *Route) Rate() (requests int, per time.Duration) {
	number, unit, _ := strings.Cut(r.RateLimit, "/")
	requests, err := strconv.Atoi(number)
	per = map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour}[unit]
	if err != nil || per == 0 || !inRange(requests, 1, maxRate) {
		return 0, 0
	}
	return requests, per
}

// PasswordSecret returns the unqualified name of the secret that Password refers to, or "".
func (r *Route) PasswordSecret() string {
	if names := secretsIn(r.Password); len(names) == 1 && r.Password == SecretPlaceholder(names[0]) {
		return names[0]
	}
	return ""
}

// PasswordSecrets returns the full names of the secrets that the job's routes use, sorted. Unlike those of
// SecretVersions they are not pinned: a leaked password must not come back with a rollback, or wait for a deployment.
func (j *Job) PasswordSecrets() (names []string) {
	for _, t := range j.Tasks {
		for i := range t.Routes {
			if name := t.Routes[i].PasswordSecret(); name != "" {
				names = append(names, j.SecretName(name))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Restricted reports whether the route refuses some visitors.
func (r *Route) Restricted() bool { return r.Private() || r.RateLimit != "" }

// Private reports whether the route is only meant for certain visitors.
func (r *Route) Private() bool { return r.Password != "" || r.Auth != "" || len(r.From) > 0 }

// RouteServing returns the job's route that gets the requests for r's pattern, or the zero value.
func (j *Job) RouteServing(r *Route) (best Route) {
	for _, host := range []string{r.Host, WildcardFor(r.Host)} {
		for _, t := range j.Tasks {
			for _, o := range t.Routes {
				covers := o.Host == host && strings.HasPrefix(r.Path+"/", o.Path+"/")
				if covers && len(o.Path) >= len(best.Path) {
					best = o
				}
			}
		}
		if best.Host != "" {
			break
		}
	}
	return best
}

// RestrictionsMissingIn returns the patterns that need a password, a gateway or a network in the job, but not in
// another version. The job may be nil.
func (j *Job) RestrictionsMissingIn(other *Job) (patterns []string) {
	if j == nil {
		return nil
	}
	for _, t := range slices.Concat(j.Tasks, other.Tasks) {
		for _, r := range t.Routes {
			was, is := j.RouteServing(&r), other.RouteServing(&r)
			if !is.admitsMoreThan(&was) {
				continue
			}
			// Another job may get a path that has no route here.
			mayBeServed := is.Host != "" || r.Path != ""
			if mayBeServed && !slices.Contains(patterns, r.Pattern()) {
				patterns = append(patterns, r.Pattern())
			}
		}
	}
	return patterns
}

// RestrictionsHiddenBy returns the task's restricted wildcard routes whose pages r serves to more visitors. That
// happens because an exact host wins over a wildcard, even over one with a longer path.
func (t *Task) RestrictionsHiddenBy(r *Route) (hidden []Route) {
	own := Job{Tasks: []*Task{t}}
	for _, w := range t.Routes {
		if w.Host != WildcardFor(r.Host) || w.Port != r.Port {
			continue
		}
		if w.Path == r.Path || !r.admitsMoreThan(&w) {
			continue
		}
		if serving := own.RouteServing(&Route{Host: r.Host, Path: w.Path}); serving.Pattern() == r.Pattern() {
			hidden = append(hidden, w)
		}
	}
	return hidden
}

func (r *Route) admitsMoreThan(o *Route) bool {
	lacksPassword := o.Password != "" && r.Password == ""
	lacksGateway := o.Auth != "" && r.Auth == ""
	lacksNetworks := len(o.From) > 0 && len(r.From) == 0
	return lacksPassword || lacksGateway || lacksNetworks
}

func (r *Route) validateAccess() error {
	if requests, _ := r.Rate(); r.RateLimit != "" && requests == 0 {
		return errorAt("rate_limit", `invalid rate_limit %.40q: use requests per second, minute or hour, such as "20/s", "600/m" or "1000/h"`, r.RateLimit)
	}
	if r.Password != "" && CheckSecretReference(r.PasswordSecret()) != nil {
		return errorAt("password", `password must be a secret: write password = secret("site-password"), and run 'cube secret set site-password'`)
	}
	return checkNetworks(r.From)
}
