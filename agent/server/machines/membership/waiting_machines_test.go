package membership

import (
	"fmt"
	"testing"
	"time"

	"cube/internal/model"
)

func TestAttackJoinFlood(t *testing.T) {
	for addresses, want := range map[int]int{1: maxWaitingPerAddress, 10_000: maxWaiting} {
		var w waitingMachines
		now := time.Now()
		for i := range 10_000 {
			w.add(&model.Applicant{PublicKey: fmt.Append(nil, i), Address: fmt.Sprint(i % addresses)}, now)
		}
		if got := len(w.list(now)); got != want || len(w.list(now.Add(time.Minute))) != 0 {
			t.Errorf("kept %d requests from %d addresses, want %d for less than a minute", got, addresses, want)
		}
	}
}
