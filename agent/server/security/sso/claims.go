package sso

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"cube/api"
)

// claims is the content of an ID token.
type claims map[string]any

// unverifiedEmail takes the place of an address that the provider doesn't vouch for. It matches no grant.
type unverifiedEmail string

// readClaims does not verify the token. The result is empty if the token is malformed.
func readClaims(idToken string) (c claims) {
	parts := strings.SplitN(idToken, ".", 4)
	if len(parts) != 3 {
		return nil
	}
	payload := base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(parts[1]))
	d := json.NewDecoder(payload)
	d.UseNumber() // A float would round long IDs.
	if d.Decode(&c) != nil {
		return nil
	}
	email := c.text("email")
	switch {
	case email == "":
		delete(c, "email")
	case c.has("email_verified", "true"):
		c["email"] = api.CanonicalEmail(email)
	default: // Many providers let people enter any address.
		c["email"] = unverifiedEmail(email)
	}
	return c
}

func (c claims) text(name string) string {
	text, _ := c[name].(string)
	return text
}

// values returns the value of a claim, or the elements if it is a list.
func (c claims) values(name string) (values []string) {
	list, isList := c[name].([]any)
	if !isList {
		list = []any{c[name]}
	}
	for _, v := range list {
		switch v.(type) {
		case string, bool, json.Number:
			values = append(values, fmt.Sprint(v))
		}
	}
	return values
}

func (c claims) has(name, value string) bool { return slices.Contains(c.values(name), value) }

func (c claims) match(set api.ClaimSet) bool {
	for _, want := range set.Claims {
		if !want.IsAllBranches() && !c.has(want.Name, want.Value) {
			return false
		}
	}
	return true
}

// pick returns the set of the named claims. ok is false if one is missing.
func (c claims) pick(provider string, names ...string) (_ api.ClaimSet, ok bool) {
	set := api.ClaimSet{Provider: provider}
	for _, name := range names {
		if c.text(name) == "" {
			return set, false
		}
		set.Claims = append(set.Claims, api.Claim{Name: name, Value: c.text(name)})
	}
	return set, true
}

// nameOf returns the name of the token's holder. An administrator can use this name in a grant.
func (p Provider) nameOf(c claims) string {
	set, ok := c.pick(p.Name, "email")
	if !ok || p.forPipelines() {
		set, _ = c.pick(p.Name, "sub")
	}
	return set.String()
}

// unverifiedNamesOf returns what an administrator may call a person who has no verified address. Microsoft Entra ID
// verifies none, and only has a preferred_username for an account without a mailbox.
func (p Provider) unverifiedNamesOf(c claims) (names []string) {
	if p.forPipelines() || c.text("email") != "" {
		return nil
	}
	email, _ := c["email"].(unverifiedEmail)
	for _, address := range []string{string(email), c.text("preferred_username")} {
		claim := api.Claim{Name: "email", Value: api.CanonicalEmail(address)}
		name := api.ClaimSet{Provider: p.Name, Claims: []api.Claim{claim}}.String()
		if isFullAddress(address) && len(name) <= maxName {
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// noGrantError tells the holder which grant to ask for. It only quotes their own claims, because any stranger with a
// valid ID token can see the error.
func (p Provider) noGrantError(c claims) error {
	name := p.nameOf(c)
	if !p.forPipelines() {
		orGroups := ""
		if own := c.values("groups"); len(own) > 0 {
			orGroups = fmt.Sprintf(", or to grant a role to one of your groups: %.200s", strings.Join(own, ", "))
		}
		return api.Errorf(api.CodeForbidden, "no grant matches %s%s", name, c.missingClaimsHint()).
			WithHint("Ask an administrator to run 'cube access grant %s viewer'%s", name, orGroups)
	}
	gitHubClaims := []string{"repository_id", "ref", "event_name"}
	gitLabClaims := []string{"project_id", "ref_path"}
	suggested := name
	for _, names := range [][]string{gitHubClaims, gitLabClaims} {
		if set, ok := c.pick(p.Name, names...); ok {
			suggested = set.String()
		}
	}
	// Strangers can't cause these events. The event is "" if the token doesn't name one.
	trustedEvents := []string{"", "push", "release", "schedule", "workflow_dispatch"}
	if !slices.Contains(trustedEvents, c.text("event_name")) {
		return api.Errorf(api.CodeForbidden, "no grant matches %s", suggested).
			WithHint("Strangers may be able to cause this event, so prefer to deploy after a push")
	}
	return api.Errorf(api.CodeForbidden, "no grant matches %s", name).
		WithHint("Ask an administrator to run 'cube access grant %s ci -namespace <namespace>'", suggested)
}

// missingClaimsHint says what a person's ID token lacks for the usual grants, as the end of a sentence.
func (c claims) missingClaimsHint() string {
	var gaps []string
	switch email := c["email"].(type) {
	case nil:
		gaps = append(gaps, "has no email claim")
	case unverifiedEmail:
		gaps = append(gaps, fmt.Sprintf("lacks email_verified for %.100q", email))
	}
	linkedClaims, _ := c["_claim_names"].(map[string]any)
	if linkedClaims["groups"] != nil {
		gaps = append(gaps, "only links to your groups, probably because there are too many")
	} else if len(c.values("groups")) == 0 {
		gaps = append(gaps, "lists no groups")
	}
	if len(gaps) == 0 {
		return ""
	}
	return ": the provider's ID token " + strings.Join(gaps, " and ")
}

const (
	// singleClaims are known never to be lists. Neither are the ownerClaims.
	singleClaims = `iss azp email email_verified hd tid oid ref ref_type ref_path ref_protected event_name environment
		workflow workflow_ref job_workflow_ref actor pipeline_source`
	// perTokenClaims have a new value in each token.
	perTokenClaims = `nonce jti exp iat nbf at_hash c_hash`
	// objectClaims hold other claims.
	objectClaims = `address realm_access resource_access`
	// ownerClaims name a repository or its owner at GitHub, GitLab, Buildkite and CircleCI.
	ownerClaims = `sub repository repository_id repository_owner repository_owner_id project_id project_path
		namespace_id namespace_path organization_id organization_slug oidc.circleci.com/project-id`
	// branchClaims name a branch or tag at the same services, or an environment that has its own list of branches.
	branchClaims = `sub ref ref_path workflow_ref ci_config_ref_uri environment build_branch build_tag
		oidc.circleci.com/vcs-ref`
	// weakClaims are the usual ones that everybody has, or that people choose themselves.
	weakClaims = `iss aud azp typ acr amr nonce exp iat nbf auth_time email_verified phone_number
		phone_number_verified name given_name family_name middle_name nickname preferred_username profile picture
		website gender birthdate zoneinfo locale updated_at ver idp scope client_id token_use`
)

// checkPossible refuses a set that no ID token of the provider can match.
func (p Provider) checkPossible(set api.ClaimSet) error {
	for _, c := range set.Claims {
		if why := p.whyImpossible(c, set.Claims); why != "" {
			return api.Errorf(api.CodeInvalid, "%s can never match, because %s", set, why)
		}
	}
	return nil
}

func (p Provider) whyImpossible(c api.Claim, all []api.Claim) string {
	nameIsIn := func(names string) bool { return slices.Contains(strings.Fields(names), c.Name) }
	contradicts := func(o api.Claim) bool { return o.Name == c.Name && o.Value != c.Value }
	requiresUnverifiedEmail := func(o api.Claim) bool { return o.Name == "email_verified" && o.Value != "true" }
	nested := strings.Contains(c.Name, ".") && !strings.ContainsAny(c.Name, ":/") // Some names are URLs.
	switch {
	case nested || nameIsIn(objectClaims):
		return "Cube doesn't read nested claims: have the provider put the value into a plain claim, such as groups"
	case nameIsIn(perTokenClaims):
		return c.Name + " is different in each ID token: leave it out"
	case nameIsIn(singleClaims+" "+ownerClaims) && slices.ContainsFunc(all, contradicts):
		return "an ID token has only one " + c.Name + ": make a grant for each"
	case c.Name == "iss" && c.Value != p.Issuer:
		return "the provider's issuer is " + p.Issuer + ": leave out iss"
	case c.Name == "email" && !isFullAddress(c.Value):
		return "email is compared as a whole: use a full address"
	case c.Name == "email" && c.Value != strings.TrimSpace(c.Value):
		return "there is a space around the address: remove it"
	case c.Name == "email" && slices.ContainsFunc(all, requiresUnverifiedEmail):
		return "only verified addresses count: use sub"
	}
	return ""
}

// isFullAddress reports whether an email address has text on both sides of an @.
func isFullAddress(email string) bool { return strings.Contains(strings.Trim(email, "@"), "@") }

// checkNarrow refuses a set that a stranger could match. Anybody can get a valid ID token from GitHub or Google.
func (p Provider) checkNarrow(set api.ClaimSet) error {
	owner := func(c api.Claim) bool { return slices.Contains(strings.Fields(ownerClaims), c.Name) }
	strong := func(c api.Claim) bool { return !slices.Contains(strings.Fields(weakClaims), c.Name) }
	branch := func(c api.Claim) bool {
		onlyProtected := c.Name == "ref_protected" && c.Value == "true"
		return onlyProtected || slices.Contains(strings.Fields(branchClaims), c.Name)
	}
	switch {
	case !p.forPipelines() && slices.ContainsFunc(set.Claims, api.Claim.IsAllBranches):
		return api.Errorf(api.CodeInvalid, "people have no branches: leave ref out of %s", set)
	case p.forPipelines() && !slices.ContainsFunc(set.Claims, owner):
		return api.Errorf(api.CodeInvalid, "anybody's pipeline could match %s: add repository_id, repository_owner_id, project_id, namespace_id or sub", set)
	case p.forPipelines() && !slices.ContainsFunc(set.Claims, branch):
		return api.Errorf(api.CodeInvalid, "anybody who can push a branch could match %[1]s: name one, as in %[1]s,ref=refs/heads/main (on GitLab, ref_path), or write '%[1]s,ref=*' for all", set)
	case !slices.ContainsFunc(set.Claims, strong):
		return api.Errorf(api.CodeInvalid, "anybody with an account could match %s: use groups, email or sub", set)
	}
	return nil
}
