package rebalance

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAutomaticRebalanceWaitsForQuietHours(t *testing.T) {
	for name, end := range map[string]func(*rebalanceRig){
		"the hours end": func(r *rebalanceRig) { r.Sleep(time.Second) },
		"the hours are changed": func(r *rebalanceRig) {
			if err := r.loop.Quiet.Set("mon 00:00-06:00"); err != nil {
				r.Fatal(err)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) { // Virtual time starts on a Saturday at midnight UTC.
			r := newRebalanceRig(t, &tenMinutes)
			if err := r.loop.Quiet.Set("sat 00:00-06:00"); err != nil {
				t.Fatal(err)
			}
			defer r.run()()
			if err := r.loop.Quiet.Set("never"); err == nil {
				t.Error("invalid quiet hours were accepted")
			}
			r.Sleep(6*time.Hour - time.Second)
			r.want("during quiet hours")
			end(r)
			r.want(name, "begin 1", "step")
		})
	}
}
