package fsm

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestRewindClockKeepsDeadlinesAndOrder(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("old", api.JobService, 1))
	right := time.Unix(0, c.m.Snapshot().Now()).Add(time.Hour)
	c.wait(400 * 24 * time.Hour)
	c.register(testJob("web", api.JobService, 1))
	c.run("web", 1, "n1")
	c.wait(time.Second)
	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Minute}})
	before := c.m.Snapshot()
	fingerprint := before.Fingerprint()

	c.ok(&RewindClock{To: right.UnixNano()})
	s := c.m.Snapshot()
	drain := s.Node("n1").Drain
	equal(t, "the state's time", time.Unix(0, s.Now()).Sub(right), time.Second)
	equal(t, "the drain's deadline", drain.Deadline.Sub(right).Round(time.Minute), time.Minute)
	equal(t, "web came before the drain", s.Job("web").SubmittedAt.Before(drain.StartedAt), true)
	equal(t, "an earlier time", s.Job("old").SubmittedAt, before.Job("old").SubmittedAt)
	equal(t, "an earlier snapshot", before.Fingerprint(), fingerprint)
}

// keptTimes are the stored times that RewindClock leaves alone on purpose.
var keptTimes = []string{
	// Records of the past, from which nothing is counted.
	"api.Drain.EndedAt", "api.Evaluation.At", "api.Evaluation.ModifiedAt", "api.MemberKey.AcceptedAt",
	"api.VolumeMove.StartedAt", "api.VolumeRestore.Time", "fsm.CustomCertificate.SetAt", "fsm.SecretVersion.SetAt",
	"api.Maintenance.Since",
	// It expires in both directions.
	"model.RefusedUpload.At",
	// Queued notifications.
	"model.Notification.At", "model.Event.At", "model.TimelineEntry.Since",
	// These are only corrected in a job's current version and its latest deployment.
	"api.Job.SubmittedAt", "api.Launched.Time", "api.Launched.BlockedSince", "api.Scaling.At",
	"api.RunState.DequeuedAt", "api.Job.ReleasedAt",
	"model.Deployment.CreatedAt", "model.Deployment.ModifiedAt", "model.Deployment.ProgressAt",
	"model.Deployment.Since",
	// Backups identify their cluster by these.
	"fsm.tables.ancestry",
	// Nodes keep these on their disks.
	"api.CopyRecord.Chosen", "api.Copy.Chosen",
	// These are compared with the times of backups and of restores, which stay too.
	"api.FailoverLoss.Until", "fsm.Lease.Frozen", "fsm.Recovery.Since", "api.AcceptedStep.Until",
	// The scheduler computes these again.
	"api.Evaluation.WakeAt", "api.Retry.At",
	// These come from the clock of a node or a certificate authority.
	"api.VolumeOrigin.At", "api.CopyRecord.LastWrite", "api.TrashedCopy.At", "api.TrashedCopy.Until",
	"api.CertificateInfo.NotBefore", "api.CertificateInfo.NotAfter", "fsm.Renewal.At", "api.CopyRecord.StartedEmpty",
}

// TestRewindClockForgetsNoTime rewinds every state of every story by ten years, and looks for times that stayed behind.
func TestRewindClockForgetsNoTime(t *testing.T) {
	const year = 365 * 24 * time.Hour
	stayed := map[string]bool{}
	afterEveryEntry(t, func(_ string, m *Machine) {
		s := restored(t, m.Snapshot()).state
		now, root := s.time(), reflect.ValueOf(&s.tables)
		walkFields("", root, func(name string, v reflect.Value) {
			if name != "api.Token.Grants" && !strings.HasPrefix(name, "api.Problem.") { // only set in responses
				fillTimes(v, now)
			}
		})
		(&RewindClock{To: now.Add(-10 * year).UnixNano()}).apply(s, "")
		walkFields("", root, func(name string, v reflect.Value) {
			if slices.ContainsFunc(asTimes(v), func(at time.Time) bool { return at.Sub(now).Abs() < 5*year }) {
				stayed[name] = true
			}
		})
	})
	for _, name := range keptTimes {
		if !stayed[name] {
			t.Errorf("%s is rewound or gone: remove it from keptTimes", name)
		}
		delete(stayed, name)
	}
	for name := range stayed {
		t.Errorf("RewindClock forgets %s: correct it there, or add it to keptTimes", name)
	}
}

// fillTimes sets a time that the story has left empty, or creates the struct that holds one. Times that are stored as
// numbers can only be recognized if a story sets them.
func fillTimes(v reflect.Value, now time.Time) {
	timeType := reflect.TypeFor[time.Time]()
	holdsTime := func(t reflect.Type) bool {
		isTime := func(f reflect.StructField) bool { return f.Type == timeType }
		return t == timeType || (t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), isTime))
	}
	if !v.IsZero() {
		return
	}
	switch {
	case v.Type() == timeType:
		v.Set(reflect.ValueOf(now))
	case v.Kind() == reflect.Pointer && holdsTime(v.Type().Elem()):
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice && holdsTime(v.Type().Elem()):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	}
}

// asTimes returns the times that v could stand for.
func asTimes(v reflect.Value) []time.Time {
	switch x := v.Interface().(type) {
	case time.Time:
		return []time.Time{x}
	case int64:
		return []time.Time{time.Unix(0, x), time.UnixMilli(x), time.Unix(x, 0)}
	}
	return nil
}

// walkFields visits everything that v leads to, under the name of the field that holds it, such as "api.Node.StatusAt".
// It goes through the nodes of trees, but only visits their rows.
func walkFields(name string, v reflect.Value, visit func(name string, v reflect.Value)) {
	if !v.IsValid() {
		return
	}
	if !v.CanAddr() {
		addressable := reflect.New(v.Type()).Elem()
		addressable.Set(v)
		v = addressable
	}
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem() // as if exported
	if !strings.HasPrefix(name, "btree.") {
		visit(name, v)
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		walkFields(name, v.Elem(), visit)
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, element := range v.Seq2() {
			walkFields(name, element, visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			// A B-tree returns its field "empty" for missing rows.
			if field := v.Type().Field(i).Name; v.Type().PkgPath() != "time" && field != "empty" {
				walkFields(v.Type().String()+"."+field, v.Field(i), visit)
			}
		}
	}
}
