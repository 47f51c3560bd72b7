package website

import "net/http"

// basePolicy is the part of the Content-Security-Policy that all pages share. Output from tasks is untrusted, so pages
// can only run the site's own scripts, can only connect to this agent, and can't turn strings into markup. The only
// exception is the Trusted Types policy that Svelte uses for its compiled templates.
const basePolicy = "default-src 'none'; script-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; frame-src 'self'; frame-ancestors 'self'; require-trusted-types-for 'script'; trusted-types svelte-trusted-html; "

func setSecurityHeaders(h http.Header, path string) {
	policy := "style-src 'self'; form-action 'self'" // The documentation search uses a plain HTML form.
	switch {
	case IsTerminal(path):
		policy = "style-src 'self' 'unsafe-inline'; form-action 'none'" // xterm.js creates style elements.
	case IsUI(path):
		policy = "style-src 'self'; form-action 'none'"
	}
	h.Set("Content-Security-Policy", basePolicy+policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
}
