package doctor

import (
	"fmt"
	"time"

	"cube/api"
)

const (
	day = 24 * time.Hour
	// tokenNotice is how far in advance to warn that a token will expire. Tokens with a shorter lifetime are assumed to
	// be temporary and are never reported.
	tokenNotice = 14 * day
)

func checkTokens(f *Facts, found *findings) {
	for _, t := range f.Tokens {
		lifetime, left := t.Expires.Sub(t.CreatedAt), t.Expires.Sub(f.Now)
		expiresSoon := lifetime >= tokenNotice && left <= min(tokenNotice, lifetime/6)
		if t.Kind != api.TokenService || !expiresSoon {
			continue
		}
		role := "ROLE"
		if len(t.Grants) > 0 {
			role = string(t.Grants[0].Role)
			if namespace := t.Grants[0].Namespace; namespace != api.AllNamespaces {
				role += " -namespace " + namespace
			}
		}
		expiring := warning("Token expires soon", "CI jobs and other services that use the token will be rejected.",
			fmt.Sprintf("Create a replacement with 'cube token create NEW-NAME -role %s'. After switching to it, run 'cube token revoke %s'.", role, t.Name))
		found.add(expiring.urgentIf(left < 2*day), t.Name, "expires %s", t.Expires.UTC().Format("2006-01-02 15:04 MST"))
	}
}
