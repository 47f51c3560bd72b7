package api

import "time"

// MayGrant returns an error unless the caller may create g. Temporary administrators cannot create a grant that expires
// after their own access does.
func (p *Permissions) MayGrant(g Grant) error {
	if err := p.Require(CapAccess, AllNamespaces); err != nil {
		return err
	}
	for _, own := range p.Grants {
		if own.Allows(CapAccess, AllNamespaces) && !own.Expires.IsZero() && !g.Expired(own.Expires) {
			return Errorf(CodeForbidden, "%s is an administrator until %s and cannot grant a role beyond that time: "+
				"use a shorter -for", p.Who, own.Expires.Format(time.RFC3339))
		}
	}
	return nil
}
