package api

import "time"

const (
	// BrowserLifetime is long enough for a working day. It can't be extended, which limits how long a stolen browser
	// token is useful.
	BrowserLifetime = 12 * time.Hour

	defaultCodeLifetime = time.Minute
	maxCodeLifetime     = 10 * time.Minute
)

// CodeRequest asks for a one-time code that signs a browser in.
type CodeRequest struct {
	For time.Duration `json:",omitempty"` // default: 1 minute
}

// Complete fills in the default lifetime and validates it.
func (r *CodeRequest) Complete() error {
	if r.For == 0 {
		r.For = defaultCodeLifetime
	}
	if r.For < time.Second || r.For > maxCodeLifetime {
		return Errorf(CodeInvalid, "the lifetime of a code must be between 1 second and %s, got %s",
			Brief(maxCodeLifetime), Brief(r.For))
	}
	return nil
}
