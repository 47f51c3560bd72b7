package api

import (
	"slices"
	"strings"
)

// Check validates the request independently of any job.
func (r *DispatchRequest) Check() error {
	switch {
	case len(r.Payload) > MaxPayload:
		return Errorf(CodeTooLarge,
			"the payload is %d bytes; the limit is %d. Store larger data elsewhere and pass a reference",
			len(r.Payload), MaxPayload)
	case len(r.ID) > maxDispatchID || !printable(r.ID):
		return Errorf(CodeInvalid, "id must be at most %d bytes of printable text, got %.80q", maxDispatchID, r.ID)
	}
	if err := checkPairs("meta", r.Meta); err != nil {
		return Errorf(CodeInvalid, "%w", err)
	}
	for _, key := range sortedKeys(r.Meta) {
		if strings.ContainsRune(r.Meta[key], 0) {
			return Errorf(CodeInvalid, "meta %s must not contain a NUL character", key)
		}
	}
	return nil
}

// CheckDispatch validates r against the job. It runs when log entries are applied, so any request accepted today must
// also be accepted by future versions of Cube.
func (j *Job) CheckDispatch(r *DispatchRequest) error {
	if err := r.Check(); err != nil {
		return err
	}
	p := j.Parameterized
	switch {
	case !j.Launches():
		return Errorf(CodeInvalid, "job %.80q cannot be dispatched: it is neither parameterized nor periodic", j.Name)
	case j.Stopped:
		return Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run' first", j.Name)
	case p == nil && len(r.Payload)+len(r.Meta) > 0:
		return Errorf(CodeInvalid, "job %.80q is periodic and does not accept a payload or meta", j.Name)
	case p == nil:
		return nil
	case p.Payload == PayloadForbidden && len(r.Payload) > 0:
		return Errorf(CodeInvalid, "job %.80q does not accept a payload", j.Name)
	case p.Payload == PayloadRequired && len(r.Payload) == 0:
		return Errorf(CodeInvalid, "job %.80q requires a payload", j.Name)
	}
	for _, key := range sortedKeys(r.Meta) {
		if keys := p.keys(); !slices.Contains(keys, key) {
			return Errorf(CodeInvalid, "job %.80q does not accept the meta key %.80q. Accepted keys: %s", j.Name, key,
				orNone(keys))
		}
	}
	missing := slices.DeleteFunc(slices.Clone(p.MetaRequired),
		func(key string) bool { _, ok := r.Meta[key]; return ok })
	if len(missing) > 0 {
		return Errorf(CodeInvalid, "job %.80q requires these meta keys: %s", j.Name, strings.Join(missing, ", "))
	}
	return nil
}

func orNone(keys []string) string {
	if len(keys) == 0 {
		return "none"
	}
	return strings.Join(keys, ", ")
}
