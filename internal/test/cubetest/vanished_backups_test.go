package cubetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/internal/test/tier"
)

// removeFromStore deletes what a pattern matches.
func (o *operator) removeFromStore(pattern string) {
	found, _ := filepath.Glob(filepath.Join(o.store(), pattern))
	if len(found) == 0 {
		o.t.Fatalf("the store has no %s", pattern)
	}
	for _, name := range found {
		o.Servers[0].check(os.RemoveAll(name))
	}
}

func TestVanishedBackupsAreNoticedWhileNoneIsDue(t *testing.T) {
	tier.Slow(t)
	for _, pattern := range []string{"volumes/*/manifests", "volumes/*/restic/*/*/*/config"} {
		replay(t, func(o *operator, db *app) {
			o.withBackup(db)
			o.must("stop db")
			o.pause(60)
			o.removeFromStore(pattern)
			o.pause(7 * 60)
			o.shows("status", "Backup is damaged")
		})
	}
}

func TestVanishedContinuousBackupIsMadeAgain(t *testing.T) {
	tier.Slow(t)
	for _, pattern := range []string{"volumes", "volumes/*/log"} {
		withOperator(t, 1, func(o *operator) {
			db := o.apps[0]
			o.consents = true
			o.must(o.rewritten(db, `"1m"`, `"1h"`))
			o.pause(60)
			o.removeFromStore(pattern)
			o.pause(4 * 60)
			before := o.dataOf(db)
			o.lose(o.named(before.machine))
			o.must("node recover " + before.machine)
			if !db.settled || !continues(o.dataOf(db).rows, before.rows[:len(before.rows)-2]) {
				o.fail("without %s, db has %q, after %q", pattern, o.dataOf(db).rows, before.rows)
			}
		}, variety{postgres: true}.apply)
	}
}

func TestVanishedBackupOfTheClusterIsMadeAgain(t *testing.T) {
	tier.Slow(t)
	replay(t, func(o *operator, _ *app) {
		o.pause(120)
		o.removeFromStore("cube-*")
		o.pause(6 * 60)
		if list := o.cube("operator backup list").out; !strings.Contains(list, "cube-") {
			o.fail("the store has no backup:\n%s", list)
		}
	})
}
