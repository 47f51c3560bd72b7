package fsm

import "cube/api"

// checkIndex returns an error if any of the jobs has been modified since the user ran the plan. Modify indexes are
// strictly increasing, so only the highest needs to be compared.
func (s *state) checkIndex(check *uint64, jobs ...*api.Job) error {
	if check == nil {
		return nil
	}
	var last *api.Job
	for _, j := range jobs {
		if c := s.jobs.get(j.Name).current(); c != nil && (last == nil || c.ModifyIndex > last.ModifyIndex) {
			last = c
		}
	}
	switch {
	case last == nil && *check != 0:
		return api.Errorf(api.CodeConflict,
			"job %.80q does not exist (expected modify index %d). Run 'cube task plan' again", jobs[0].Name, *check)
	case last != nil && last.ModifyIndex != *check:
		return api.Errorf(api.CodeConflict,
			"job %.80q has changed since the plan (modify index is %d, expected %d). Run 'cube task plan' again",
			last.Name, last.ModifyIndex, *check)
	}
	return nil
}
