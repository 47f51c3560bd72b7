package wording

import (
	"fmt"

	"cube/api"
	"cube/internal/model"
)

// NodeLossCheck summarizes in one line whether the cluster can tolerate the loss of any single node.
func NodeLossCheck(s *api.NodeLossCheck) string {
	switch {
	case s.Tolerated == api.ToleratedNo:
		l := &s.Critical[0]
		instance := l.Instance
		if instance == model.HiddenName {
			instance = "in another namespace"
		}
		line := fmt.Sprintf("no. Without %s, %s would not fit (%s", l.Name, count(l.Missing, "instance"), instance)
		line += whyNoNode(l.Lacks) + ")"
		switch {
		case s.Checked < s.Nodes:
			line += fmt.Sprintf(
				"; checked %d of %d nodes, and %d of them are critical", s.Checked, s.Nodes, s.Failing)
		case s.Nodes > 1:
			line += fmt.Sprintf("; that goes for %d of %d nodes in use", s.Failing, s.Nodes)
		}
		return line
	case s.Tolerated == api.ToleratedUnknown:
		return fmt.Sprintf("unknown: checked %d of %d nodes, none of which is critical", s.Checked, s.Nodes)
	case s.WorstLoss == nil:
		return "yes, no instance would have to move"
	}
	return fmt.Sprintf(
		"yes. Without %s, the other nodes would be %.0f%% full (%s)",
		s.WorstLoss.Name,
		s.WorstLoss.Percent,
		s.WorstLoss.Resource,
	)
}

// whyNoNode continues a sentence with a colon and what the best other node lacks. It is empty if that isn't known.
func whyNoNode(lacks api.Filter) string {
	switch {
	case lacks.Kind == api.FilterReady:
		return ": no other node is ready"
	case lacks.Kind == api.FilterVolumeData && lacks.Name == "":
		return ": no other node has its data"
	case lacks.Kind == api.FilterVolumeData:
		return ": its volume " + lacks.Name + " is on that node"
	case lacks.Kind == api.FilterHostPath:
		return ": it has written to a host path of that node"
	case lacks.Kind == api.FilterWriteLock:
		return ": it must be the only writer of shared directory " + lacks.Name
	case lacks.Kind.Numeric():
		return ": not enough " + resource(lacks)
	case lacks.Kind != "":
		return ": " + Filter(lacks)
	}
	return ""
}
