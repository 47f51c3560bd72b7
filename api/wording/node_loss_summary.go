package wording

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// NodeLossCheck summarizes in one line whether the cluster can tolerate the loss of any single node.
func NodeLossCheck(s *api.NodeLossCheck) string {
	switch {
	case s.Tolerated == api.ToleratedNo:
		return "no. " + criticalNodes(s)
	case s.Tolerated == api.ToleratedUnknown:
		return fmt.Sprintf("probably. Cube has only checked %d of %d nodes", s.Checked, s.Nodes)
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

// criticalNodes says what can't move if a node is lost, and for how many nodes that is so.
func criticalNodes(s *api.NodeLossCheck) string {
	hasOtherCause := func(l api.NodeLoss) bool {
		return l.Lacks.Kind != api.FilterVolumeData && l.Lacks.Kind != api.FilterHostPath
	}
	allAreListed := s.Nodes > 1 && len(s.Critical) == s.Nodes
	if allAreListed && !slices.ContainsFunc(s.Critical, hasOtherCause) {
		return "Each machine has data that can't move"
	}
	l := &s.Critical[0]
	instances := l.Instance
	if instances == model.HiddenName {
		instances = "an instance in another namespace"
	}
	if l.Missing > 1 {
		instances += fmt.Sprintf(" and %d more", l.Missing-1)
	}
	line := fmt.Sprintf("Without %s, %s can't run%s", l.Name, instances, whyNoNode(l.Lacks))
	if s.Failing > 1 {
		line += ". The cluster also needs " + count(s.Failing-1, "other node")
	}
	if s.Checked < s.Nodes {
		line += fmt.Sprintf(". Cube has only checked %d of %d nodes", s.Checked, s.Nodes)
	}
	return line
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
