package api

import (
	"testing"
	"time"
)

func TestStopsFirst(t *testing.T) {
	for want, change := range map[Reason]func(*Task){
		"": func(t *Task) {
			t.Ports = []Port{{Label: "http"}}
			t.Volumes = []VolumeRequest{{Source: "data", Access: AccessMultiReader}}
		},
		NewReason(ReasonOrderSet, "update"):  func(t *Task) { t.Update.Order = OrderStopFirst },
		NewReason(ReasonOrderSet, "migrate"): func(t *Task) { t.Migrate.Order = OrderStopFirst },
		NewReason(ReasonOrderStaticPort, 80): func(t *Task) { t.Ports = []Port{{Static: 80}} },
		NewReason(ReasonOrderStickyDisk):     func(t *Task) { t.EphemeralDisk = &EphemeralDisk{Sticky: true} },
		NewReason(ReasonOrderDevices):        func(t *Task) { t.Devices = []DeviceRequest{{Type: "gpu"}} },
		NewReason(ReasonOrderNoReplace):      func(t *Task) { t.Disconnect = Disconnect{LostAfter: time.Hour} },
		NewReason(ReasonOrderVolume, "data"): func(t *Task) {
			t.Volumes = []VolumeRequest{{Source: "data", Access: AccessMultiWriter}}
		},
		NewReason(ReasonOrderHostNetwork, "raw_exec"): func(t *Task) { t.Driver = "raw_exec" },
	} {
		task := DefaultTask("web")
		change(task)
		if got := task.StopsFirst(JobService); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
