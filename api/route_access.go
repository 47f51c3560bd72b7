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
	if err != nil || requests < 1 || requests > maxRate || per == 0 {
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
func (r *Route) Restricted() bool { return r.Password != "" || len(r.From) > 0 || r.RateLimit != "" }

// RestrictionsMissingIn returns the patterns of the job's routes whose password or networks another version lacks.
func (j *Job) RestrictionsMissingIn(other *Job) (patterns []string) {
	theirs := map[string]Route{}
	for _, t := range other.Tasks {
		for _, r := range t.Routes {
			theirs[r.Pattern()] = r
		}
	}
	for _, t := range j.Tasks {
		for _, r := range t.Routes {
			if o := theirs[r.Pattern()]; r.Password != "" && o.Password == "" || len(r.From) > 0 && len(o.From) == 0 {
				patterns = append(patterns, r.Pattern())
			}
		}
	}
	return patterns
}

func (r *Route) validateAccess() error {
	if requests, _ := r.Rate(); r.RateLimit != "" && requests == 0 {
		return errorAt("rate_limit", `invalid rate_limit %.40q: use requests per second, minute or hour, such as `+
			`"20/s", "600/m" or "1000/h"`, r.RateLimit)
	}
	if r.Password != "" && CheckSecretReference(r.PasswordSecret()) != nil {
		return errorAt("password", `password must be a secret: write password = secret("site-password"), and run `+
			`'cube secret set site-password'`)
	}
	return checkNetworks(r.From)
}
