package fsm

import (
	"fmt"
	"testing"
	"time"

	"cube/api"
)

func TestBrowserTokenIsNeverRenewed(t *testing.T) {
	c := newCluster(t)
	c.ok(c.token("invitation", api.TokenInvitation, ""))
	c.ok(c.token("code", api.TokenCode, ""))
	browser := c.token("browser", api.TokenBrowser, "")
	browser.Token.Expires = time.Unix(0, c.at).UTC().Add(api.BrowserLifetime)
	browser.Invitation = "invitation"
	c.refused(api.CodeUnauthenticated, browser)
	login := c.token("login", api.TokenLogin, "")
	login.Invitation = "code"
	c.refused(api.CodeUnauthenticated, login)
	browser.Invitation = "code"
	c.ok(browser)
	c.wait(api.BrowserLifetime / 2)
	c.ok(&RenewLogin{ID: "browser"})
	equals(t, "halfway", c.validTokens(t), []string{"browser", "invitation"})
	c.wait(api.BrowserLifetime / 2)
	equals(t, "at the end", c.validTokens(t), []string{"invitation"})
}

func TestCodesAreLimitedPerSubject(t *testing.T) {
	c := newCluster(t)
	for i := range 2 * maxBrowserTokens {
		code := c.token(fmt.Sprintf("%03d", i), api.TokenCode, "")
		code.Token.CreatedAt = time.Unix(int64(i), 0).UTC()
		if i == 0 {
			code.Token.Name = "other"
		}
		c.ok(code)
	}
	equals(t, "oldest codes", c.validTokens(t)[:2], []string{"000", fmt.Sprintf("%03d", maxBrowserTokens)})
}
