package api

import (
	"testing"
	"time"

	"cube/api/reason"
)

func TestStopsFirst(t *testing.T) {
	for want, change := range map[Reason]func(*Task){
		"": func(t *Task) {
			t.Ports = []Port{{Label: "http"}}
			t.Volumes = []VolumeRequest{{Source: "data", Access: AccessMultiReader}}
		},
		reason.OrderSet.New("update"):  func(t *Task) { t.Update.Order = OrderStopFirst },
		reason.OrderSet.New("migrate"): func(t *Task) { t.Migrate.Order = OrderStopFirst },
		reason.OrderStaticPort.New(80): func(t *Task) { t.Ports = []Port{{Static: 80}} },
		reason.OrderDevices.New():      func(t *Task) { t.Devices = []DeviceRequest{{Type: "gpu"}} },
		reason.OrderNoReplace.New():    func(t *Task) { t.Disconnect = Disconnect{LostAfter: time.Hour} },
		reason.OrderVolume.New("data"): func(t *Task) {
			t.Volumes = []VolumeRequest{{Source: "uploads", Access: AccessMultiWriter},
				{Source: "data", Access: AccessSingleWriter}}
		},
		reason.OrderHostNetwork.New("raw_exec"): func(t *Task) { t.Driver = "raw_exec" },
	} {
		task := DefaultTask("web")
		change(task)
		if got := task.StopsFirst(JobService); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
