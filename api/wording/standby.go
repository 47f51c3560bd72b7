package wording

import "cube/api"

// VolumeStandby returns api.StandbyStatus.Text.
func VolumeStandby(s api.StandbyStatus) string {
	because := ""
	if s.Trouble != "" {
		because = ", because " + s.Trouble
	}
	switch {
	case s.Stage == "" && because == "":
		return "none yet"
	case s.Stage == "":
		return "none" + because
	case s.Protects():
		return "on " + s.NodeName + ", with every commit"
	case s.Stage == api.StandbyCopying:
		return "being copied to " + s.NodeName
	}
	return "on " + s.NodeName + ", but not known to have every commit" + because
}

// standbyLine says what a standby would do if its primary's machine died.
func standbyLine(s api.StandbyStatus) string {
	switch {
	case s.Protects():
		return s.Volume + " switches to its standby on " + s.NodeName + " within seconds, and loses no commit."
	case s.Stage == "" && s.Trouble != "":
		return s.Volume + " has no standby, because " + s.Trouble + "."
	}
	return "The standby of " + s.Volume + " is not ready yet."
}

// StandbyProblem describes a database that should have a synchronous standby by now.
func StandbyProblem(v *api.Volume, s api.StandbyStatus) api.Problem {
	p := rated(api.Problem{Kind: api.KindStandbyBehind, Job: v.Owner, Object: api.ProblemVolume, Name: v.Name,
		Summary: "Database has no synchronous standby",
		Reason:  "A failover would use a backup. The standby is not ready, because " + s.Trouble + ".",
		Hint:    "Cube keeps trying. See 'cube volume status " + api.QualifiedName(api.NamespaceOf(v.Owner), v.Name) + "'."})
	if c := v.StandbyCopy(); c != nil {
		p.NodeID = c.NodeID
	}
	p.ID = p.Kind + "/" + v.Name
	return p
}
