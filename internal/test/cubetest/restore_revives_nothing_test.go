package cubetest

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cube/internal/test/tier"
)

func TestHoldStartsNoJobThatIsNotRunning(t *testing.T) {
	tier.Slow(t)
	withOperator(t, 1, func(o *operator) {
		o.Submit(fakeTask("web"))
		o.Submit(fakeTask("mailer"))
		o.Submit(fakeTask("digest", `periodic { crons = ["*/5 * * * *"] }`, `type = "batch"`))
		o.Runs("mailer", 1, time.Minute)
		drill := o.startDrill()
		o.must("stop -yes mailer")
		o.pause(6 * 60)
		if n := drill.Clients[0].Instances(); n != 0 {
			o.t.Errorf("the drill runs %d instances", n)
		}

		o.restoreOnNewServer()
		o.pause(60)
		o.Runs("mailer", 0, 0)
		o.shows("status mailer", "on hold")
		o.Submit(fakeTask("web", "count = 2"))
		o.Runs("web", 2, time.Minute)
		o.must("operator resume")
		o.Runs("mailer", 1, time.Minute)
	})
}

func TestRevocationTriggersABackup(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		backups := func() []string {
			o.pause(70)
			names, err := filepath.Glob(o.store() + "/*.state")
			o.Servers[0].check(err)
			return names
		}
		o.must("token create deploy -role ci")
		o.must("access grant alice admin")
		o.must("access grant bob viewer -for 1m")
		o.must("operator backup now")
		before := backups()
		if got := backups(); !slices.Equal(got, before) {
			o.t.Errorf("an expiry has changed the backups from %q to %q", before, got)
		}
		for _, line := range []string{"token revoke deploy", "access revoke alice"} {
			o.must(line)
			after := backups()
			if slices.Equal(after, before) {
				o.t.Errorf("no backup follows 'cube %s'", line)
			}
			before = after
		}

		o.must("token create late -role ci")
		o.must("operator backup now")
		before = backups()
		o.must("token revoke late")
		leader := o.Leader()
		leader.check(leader.Stop())
		leader.Start()
		if slices.Equal(backups(), before) {
			o.t.Error("the next leader doesn't make the backup")
		}
	})
}
