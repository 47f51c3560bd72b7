package fsm

import "cube/api"

// checkType rejects a new version if its type is not compatible with the existing job. For example, the slots of a
// service and of a system job have different meanings.
func (s *state) checkType(j *api.Job) error {
	old := s.jobs.get(j.Name).current()
	switch {
	case old == nil:
	case old.Parent != "" && j.Parent == "":
		return api.Errorf(api.CodeConflict, "job %.80q was launched by job %.80q. Update the parent job instead",
			j.Name,
			old.Parent)
	case old.Launches() != j.Launches():
		return api.Errorf(api.CodeConflict,
			"job %.80q cannot be converted to or from a periodic or parameterized job. Stop and purge it first, or "+
				"choose another name", j.Name)
	case old.Type.EveryNode() != j.Type.EveryNode():
		return api.Errorf(api.CodeConflict,
			"job %.80q is a %s job and cannot become a %s job. Stop and purge it first, or choose another name", j.Name,
			old.Type, j.Type)
	}
	return nil
}
