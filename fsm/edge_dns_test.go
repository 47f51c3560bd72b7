package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func publishAndRemoveEdge(c *cluster) {
	c.ok(&RegisterNode{Node: &api.Node{ID: "e", Name: "e"}})
	for _, state := range []api.EdgeRecordState{api.EdgeRecordAdding, api.EdgeRecordPublished, api.EdgeRecordPublished,
		api.EdgeRecordExpiring, api.EdgeRecordExpiring} {
		c.ok(&SetEdgeRecords{"e", "a.test", []api.EdgeRecord{{Name: "a.test", State: state}}})
	}
}

func TestOnlyChangesToTheZoneAreEvents(t *testing.T) {
	c, recorded := newRecorder(t)
	publishAndRemoveEdge(c)
	var got []model.EventType
	for _, e := range recorded.events {
		got = append(got, e.Type)
	}
	equals(t, "events", got, []model.EventType{model.EventRegistered, model.EventDNSAdded, model.EventDNSRemoved})
}
