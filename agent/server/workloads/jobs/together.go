package jobs

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// checkTogether refuses a job that begins to run together while its data is on several nodes. It warns about what may
// break in a job that ceases to.
func (s *Service) checkTogether(_ context.Context, a *admission) error {
	snapshot := s.replica.Snapshot()
	for _, j := range a.jobs {
		current := snapshot.Job(j.Name)
		switches := current != nil && current.Together != j.Together
		if switches && j.Together {
			if err := checkDataOnOneNode(snapshot, j); err != nil {
				return err
			}
		}
		if j.Together || a.sub == nil { // An earlier version has run as it is.
			continue
		}
		if switches {
			a.warnings = append(a.warnings, pinnedReplicaWarnings(current, j)...)
		}
		if switches || (current == nil && j.IsCompose()) {
			a.warnings = append(a.warnings, undeclaredPortWarnings(j)...)
		}
	}
	return nil
}

func checkDataOnOneNode(snapshot *fsm.Snapshot, j *api.Job) error {
	var first api.VolumeBinding
	for b := range snapshot.VolumeBindings(j.VolumeOwner(), "") {
		t := j.Task(b.Task)
		scaledAway := t != nil && b.Slot > 0 && int(b.Slot) >= t.Count
		if !j.Needs(b) || b.Use.Unused || scaledAway {
			continue
		}
		if first.NodeID == "" {
			first = b
		}
		if b.NodeID != first.NodeID {
			return api.Errorf(api.CodeConflict, "job %q would run on one node, but volume %s is on %s, and %s is on %s. Let it spread, or first run 'cube volume move%s -to %[3]s %[4]s'",
				j.Name, first.Volume, first.NodeName, b.Volume, b.NodeName, api.NamespaceFlag(j.Namespace()))
		}
	}
	return nil
}

// mentionsWithoutPort returns the variables that lead to a port that isn't declared. It leaves out the Port of a secret
// value.
func mentionsWithoutPort(j *api.Job) (missing []api.HostMention) {
	running := map[*api.Task]bool{}
	for _, t := range j.Tasks {
		running[t] = keepsRunning(j, t)
	}
	for _, m := range j.Mentions() {
		if !running[m.Callee] || j.Reaches(m.Callee, m.Port, false) || j.Reaches(m.Callee, m.Port, true) {
			continue
		}
		if slices.Contains(m.Caller.Sensitive, m.Variable) {
			m.Port = 0
		}
		missing = append(missing, m)
	}
	return missing
}

func keepsRunning(j *api.Job, t *api.Task) bool { return t.Count > 0 && !j.MustComplete(t) }

// undeclaredPortWarnings names the tasks that others may call, but can't reach. It is a guess, so it refuses nothing.
func undeclaredPortWarnings(j *api.Job) (found []api.Problem) {
	ports := map[*api.Task]int{}
	for _, m := range mentionsWithoutPort(j) {
		ports[m.Callee] = max(ports[m.Callee], m.Port)
	}
	for _, t := range j.Tasks {
		port, mentioned := ports[t]
		if mentioned || (j.Needed(t) && keepsRunning(j, t) && !j.Reaches(t, 0, false)) {
			found = append(found, wording.JobWarning(j.Name,
				fmt.Sprintf("others seem to need %s, but across machines they only reach the ports that its file or image declares", t.Name),
				"If they call it, "+wording.DeclarePort(j, t, port)+"."))
		}
	}
	return found
}

// pinnedReplicaWarnings names the tasks whose instances stay on their node, although the job no longer runs together.
func pinnedReplicaWarnings(current, j *api.Job) (found []api.Problem) {
	for _, t := range j.Tasks {
		hadReplicas := current.Task(t.Name) != nil && current.Task(t.Name).Count > 1
		pins := func(v api.VolumeRequest) bool { return v.Own() && (hadReplicas || !v.PerInstance) }
		if i := slices.IndexFunc(t.Volumes, pins); i >= 0 && t.Count > 1 {
			found = append(found, wording.JobWarning(j.Name,
				fmt.Sprintf("the instances of %s stay on one machine, because it has their volume for %s", t.Name, t.Volumes[i].Destination),
				"To survive the loss of that machine, keep such files in a bucket or a shared directory."))
		}
	}
	return found
}
