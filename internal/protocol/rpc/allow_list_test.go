package rpc

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestEmptyAllowListSurvivesEveryEncoding(t *testing.T) {
	for _, want := range []api.AllowList{nil, {}, {"a", "b:*"}} {
		u := &RoutingUpdate{Services: []*model.Service{{Ports: []api.ServicePort{{Allow: want}}}}}
		b, _ := encodeRoutingUpdate(u)
		sent, sentErr := decodeRoutingUpdate(b)
		b, _ = EncodeJob(&api.Job{Tasks: []*api.Task{{Ports: []api.Port{{Allow: want}}}}})
		job, jobErr := DecodeJob(b)
		b, _ = json.Marshal(u)
		var saved RoutingUpdate
		if err := errors.Join(sentErr, jobErr, json.Unmarshal(b, &saved)); err != nil {
			t.Fatal(err)
		}
		got := []api.AllowList{sent.Services[0].Ports[0].Allow, job.Tasks[0].Ports[0].Allow,
			saved.Services[0].Ports[0].Allow}
		if !reflect.DeepEqual(got, []api.AllowList{want, want, want}) {
			t.Errorf("%#v became %#v", want, got)
		}
	}
}
