package fsm

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/fsm/launch"
	"cube/internal/model"
)

// These tests find the tables by reflection, so they cover a new table or index without being told about it.

// sharedFields may point to the same memory in a snapshot and in the writer's state. The writer replaces these values
// or appends to them, but never changes what a snapshot can see.
var sharedFields = []string{
	"names", "nodes.order", "nodes.disconnected", "nodes.rebalance", "volumes.moves", "trust.root", "audit.Lines",
	"certificates.account", "notifications.Cursors", "notifications.Pending", "ancestry", "refusedUploads",
	"previews.Rows", "writeLocks", "hold.Copies", "hold.Running", "hold.Orphans", "settings", "problems",
	"leases", "recoveries",
}

// localFields are not replicated, so a restore may change them.
var localFields = []string{
	"names", "jobs.counters.unshared", "nodes.rows.unshared", "timeline.scratch.entries", "timeline.scratch.latest",
}

func TestEveryTableIsIsolated(t *testing.T) {
	afterEveryEntry(t, func(_ string, m *Machine) {
		snapshot := fieldsOf(&m.Snapshot().tables)
		for name, written := range fieldsOf(&m.state.tables) {
			if sharesMemory(written, snapshot[name]) && !slices.Contains(sharedFields, name) {
				t.Fatalf("snapshots share tables.%s with the writer: isolate it in schema", name)
			}
			if !slices.Contains(localFields, name) && summary(written) != summary(snapshot[name]) {
				t.Fatalf("tables.%s is different in a snapshot: check how schema isolates it", name)
			}
		}
	})
}

func TestEveryTableIsRestored(t *testing.T) {
	afterEveryEntry(t, func(story string, m *Machine) {
		after := fieldsOf(&restored(t, m.Snapshot()).state.tables)
		for name, before := range fieldsOf(&m.state.tables) {
			if got, want := summary(after[name]), summary(before); got != want && !slices.Contains(localFields, name) {
				t.Fatalf("story %s, entry %d: a restore changes tables.%s from %s to %s: check its entry in schema",
					story, m.state.index, name, want, got)
			}
		}
	})
}

// The tests above prove nothing about a table that is always empty.
func TestEveryTableHasRowsInSomeStory(t *testing.T) {
	empty := fieldsOf(&tables{})
	afterEveryEntry(t, func(_ string, m *Machine) {
		fields := fieldsOf(&m.state.tables)
		maps.DeleteFunc(empty, func(name string, zero reflect.Value) bool {
			return slices.Contains(localFields, name) || summary(fields[name]) != summary(zero)
		})
	})
	for name := range empty {
		t.Errorf("tables.%s is always empty: fill it in otherTablesStory", name)
	}
}

func TestSectionsAreInOrder(t *testing.T) {
	next := sectionState
	for _, table := range schema {
		if table.section != 0 || table.persist != nil || table.restore != nil {
			equal(t, "section", table.section, next)
			next++
		}
	}
}

// afterEveryEntry replays all stories, and calls check after each log entry.
func afterEveryEntry(t *testing.T, check func(story string, m *Machine)) {
	stories := goldenStories()
	stories["other tables"] = otherTablesStory
	for name, story := range stories {
		m := newAt(LatestVersion)
		for i, raw := range story(t).log {
			c, err := Decode(raw)
			if err != nil {
				t.Fatal(err)
			}
			m.Apply(uint64(i+1), c)
			check(name, m)
		}
	}
}

// fieldsOf returns the fields of t and of the structs in it, by names such as "jobs.completed". It doesn't look inside
// the structs of package api or of other modules, because those are rows and not tables.
func fieldsOf(t *tables) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	var walk func(prefix string, v reflect.Value)
	walk = func(prefix string, v reflect.Value) {
		for i := range v.NumField() {
			name, field := prefix+v.Type().Field(i).Name, v.Field(i)
			if field.Kind() == reflect.Struct && strings.HasPrefix(field.Type().PkgPath(), "cube/fsm") {
				walk(name+".", field)
			} else {
				fields[name] = reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem() // as if exported
			}
		}
	}
	walk("", reflect.ValueOf(t).Elem())
	return fields
}

func sharesMemory(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		return !a.IsNil() && a.Pointer() == b.Pointer()
	case reflect.Interface:
		return !a.IsNil() && !b.IsNil() && sharesMemory(a.Elem(), b.Elem())
	case reflect.Array:
		return sharesMemory(a.Index(0), b.Index(0))
	case reflect.Struct:
		if a.Type() == reflect.TypeFor[time.Time]() || a.Type() == reflect.TypeFor[netip.Addr]() {
			return false // These point to values that never change.
		}
		for i := range a.NumField() {
			if sharesMemory(a.Field(i), b.Field(i)) {
				return true
			}
		}
	}
	return false
}

// summary returns the number of rows in a table, or the value of any other field. The rows themselves can't be
// compared, because a restore assigns new handles to names.
func summary(v reflect.Value) string {
	rows := 0
	tree, isTree := v.Interface().(interface{ Len() int })
	switch {
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Map:
		rows = v.Len()
	case v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface:
		return fmt.Sprint(v)
	case v.IsNil():
		rows = 0
	case isTree:
		rows = tree.Len()
	default:
		rows = 1
	}
	return fmt.Sprintf("%d rows", rows)
}

// otherTablesStory fills the tables that the golden stories leave empty.
func otherTablesStory(t failer) *cluster {
	c := newCluster(t)
	c.ok(&SetSettings{Settings: api.Settings{UI: api.UIHost{Host: "cube.test"}, Webhooks: []api.Webhook{{Name: "ops"}},
		Network: api.NetworkSettings{Range: "100.80.0.0/15"}}})
	c.ok(&RecordSignOfLife{Term: 2, Planned: true})
	now := time.Unix(0, c.m.Snapshot().Now()).UTC()
	c.ok(&RecordProblems{Receiver: "ops", Put: []model.ProblemRecord{{ID: "b", Since: now, ToldAt: now}, {ID: "a"}},
		Messages: []model.ProblemMessage{{Body: "{}"}}})
	c.ok(&GrantRestartLock{Server: "s1", Boot: 7})
	c.ok(&SetQuota{Namespace: "shop", Change: api.Quota{CPU: new(int64(1000))}})
	c.ok(c.token("1", api.TokenService, ""))
	c.ok(&GrantRole{Subject: "token:a", GrantRequest: api.GrantRequest{Role: api.RoleAdmin}})
	c.ok(&PutImage{ImagePush: api.ImagePush{Namespace: "shop", Name: "web", Tag: "7",
		ImageManifest: api.ImageManifest{Config: api.Blob{Digest: "sha256:" + strings.Repeat("a", 64), Size: 1}}}})
	c.commit(&Command{Body: &RecordAccess{}, Audit: &api.AuditEntry{Who: "ada"}})

	c.ok(&SetQuota{Namespace: "review", Change: api.Quota{Previews: new(int64(1)), PreviewDomain: "pr.test"}})
	c.ok(submitRouted("review--1:site", "1-a.pr.test"))
	for range 3 { // one step at a time
		c.ok(&DeletePreview{Namespace: "review--1"})
	}
	c.ok(submitRouted("site", "a.test"))
	c.ok(&SetMaintenance{"site", api.MaintenanceRequest{Host: "a.test", On: true}})
	c.ok(submitRouted("broken", "b.test"))
	c.ok(&SetRouteFailures{"broken", []api.RouteFailure{{Route: "b.test", Cause: api.OutcomeError, Percent: 50}}})
	c.ok(&RecordRefusedUpload{"shop", "web"})

	c.register(withPort("cache", 2))
	c.ok(&ScaleJob{Name: "cache", Count: 1})

	c.placeVault()
	c.stepLease(LeaseRecord, c.lastIndex())
	c.giveVaultAStandby(untilSynchronous...)

	c.volumeNodes("n1", "n2")
	c.register(withVolume("db", 1, "data", api.AccessSingleWriter))
	c.run("db", 1, "n1")
	c.ok(&ScheduleVolumeBackups{Volume: c.dataOn("n1"), Every: time.Hour, Stores: []string{"/backups"}})
	c.ok(&MoveVolume{Volume: "data", From: "n1", To: "n2"})
	c.ok(&RaiseEpoch{})
	newer := holder("n3", "host-n3", api.CopyRecord{ID: "newer", Replaces: []string{copyOn("n1")}})
	newer.Orphans = []Orphan{{ID: 1 << 20, Orphan: api.Orphan{Job: "web"}}}
	c.ok(newer)

	c.register(testJob("web", api.JobService, 1))
	for range keptEnded + 2 {
		c.report(c.run("web", 1, "n1")[0], api.PhaseFailed)
	}
	p := c.plan("web", api.EvalBlocked)
	p.Jobs[0].Reservations = []api.Reservation{{Node: "n1", Resources: oneSize}}
	c.ok(&CommitPlan{Plan: p})
	c.ok(&LaunchJob{launch.Request{Name: "web", Console: &api.ConsoleRequest{Task: "web"}}})
	c.ok(&SetRecovery{NodeID: "n1", Steps: []api.AcceptedStep{{Volume: "data"}}})
	return c
}
