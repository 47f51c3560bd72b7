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
		reason.New(reason.OrderSet, "update"):  func(t *Task) { t.Update.Order = OrderStopFirst },
		reason.New(reason.OrderSet, "migrate"): func(t *Task) { t.Migrate.Order = OrderStopFirst },
		reason.New(reason.OrderStaticPort, 80): func(t *Task) { t.Ports = []Port{{Static: 80}} },
		reason.New(reason.OrderStickyDisk):     func(t *Task) { t.EphemeralDisk = &EphemeralDisk{Sticky: true} },
		reason.New(reason.OrderDevices):        func(t *Task) { t.Devices = []DeviceRequest{{Type: "gpu"}} },
		reason.New(reason.OrderNoReplace):      func(t *Task) { t.Disconnect = Disconnect{LostAfter: time.Hour} },
		reason.New(reason.OrderVolume, "data"): func(t *Task) {
			t.Volumes = []VolumeRequest{{Source: "data", Access: AccessMultiWriter}}
		},
		reason.New(reason.OrderHostNetwork, "raw_exec"): func(t *Task) { t.Driver = "raw_exec" },
	} {
		task := DefaultTask("web")
		change(task)
		if got := task.StopsFirst(JobService); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
