package launch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
)

// world stores jobs and updates the table in the same way as the state machine.
type world struct {
	table  Table
	jobs   map[string]*api.Job
	index  uint64
	minted int
	now    time.Time
}

func newWorld(parents ...*api.Job) *world {
	w := &world{table: New(), jobs: map[string]*api.Job{}, now: time.Unix(1_700_000_000, 0).UTC()}
	for _, j := range parents {
		w.put(j)
	}
	return w
}

// put stores a version of a job.
func (w *world) put(j *api.Job) {
	w.index++
	own := *j
	if old := w.jobs[j.Name]; old != nil {
		own.CreateIndex = old.CreateIndex
	} else {
		own.CreateIndex = w.index
	}
	w.table.Update(j.Name, w.jobs[j.Name], &own)
	w.jobs[j.Name] = &own
}

func (w *world) finish(name string) {
	run := *w.jobs[name]
	run.Run.FinishIndex = w.index + 1
	w.put(&run)
}

func (w *world) forget(name string) {
	w.table.Update(name, w.jobs[name], nil)
	delete(w.jobs, name)
}

func (w *world) known() Jobs {
	return Jobs{
		Exists: func(name string) bool { return w.jobs[name] != nil },
		Job:    func(name string) *api.Job { return w.jobs[name] },
	}
}

func (w *world) newDigits() string { w.minted++; return fmt.Sprintf("%08x", w.minted) }

func (w *world) dispatch(parent string, r api.DispatchRequest) (Dispatch, error) {
	d, err := w.table.Dispatch(w.jobs[parent], &r, w.known(), "ada", w.newDigits)
	if d.Child != nil {
		w.put(d.Child)
	}
	return d, err
}

// due launches the given periodic job at the top of the next hour.
func (w *world) due(parent string) (child *api.Job, note api.Reason, err error) {
	w.now = w.now.Truncate(time.Hour).Add(time.Hour)
	noted, child, err := w.table.Launch(&Request{Name: parent, Time: w.now.Unix()}, w.jobs[parent], w.known(), w.now)
	if err != nil {
		return nil, "", err
	}
	w.put(noted)
	if child != nil {
		w.put(child)
	}
	return child, noted.Launched.Note, nil
}

func parentJob(name string, change func(*api.Job)) *api.Job {
	task := api.DefaultTask(name)
	j := &api.Job{Name: name, Type: api.JobBatch, Tasks: []*api.Task{task}, Version: 3, SubmittedBy: "bob",
		Source: &api.Source{FileName: name + ".hcl"}}
	change(j)
	return j
}

func resize(change func(*api.Parameterized)) *api.Job {
	return parentJob("resize", func(j *api.Job) {
		j.Parameterized = &api.Parameterized{Payload: api.PayloadOptional, MetaRequired: []string{"size"}}
		change(j.Parameterized)
	})
}

func backup(overlap bool) *api.Job {
	return parentJob("backup", func(j *api.Job) {
		j.Periodic = &api.Periodic{Crons: []string{"0 * * * *"}, OnMissed: api.MissedSkip,
			ProhibitOverlap: new(!overlap)}
	})
}

// small holds valid dispatch parameters for the "resize" job. Tests must not modify it.
var small = map[string]string{"size": "small"}

func TestDispatch(t *testing.T) {
	w := newWorld(resize(func(*api.Parameterized) {}), parentJob("resize-00000001", func(*api.Job) {}))
	d, err := w.dispatch("resize", api.DispatchRequest{Meta: small, Payload: []byte("x"), ID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	c := d.Child
	switch {
	case c.Name != "resize-00000002": // the first name is used by another job
		t.Errorf("it is called %s", c.Name)
	case c.Parent != "resize" || wording.Reason(c.Origin) != `dispatched as "a"` || c.SubmittedBy != "ada":
		t.Errorf("parent, origin and user: %q, %q, %q", c.Parent, c.Origin, c.SubmittedBy)
	case c.Launches() || c.Source != nil:
		t.Errorf("it is %+v", c)
	case c.Dispatched.ID != "a" || string(c.Dispatched.Payload) != "x" || !maps.Equal(c.Dispatched.Meta, small) ||
		!slices.Equal(c.Dispatched.Keys, []string{"size"}):
		t.Errorf("dispatch data: %+v", c.Dispatched)
	case len(c.Tasks) != 1 || c.Tasks[0] != w.jobs["resize"].Tasks[0]:
		t.Errorf("the child's tasks differ from the parent's")
	}
}

// TestRepeatedRequestLaunchesOnce checks that a repeated request returns the originally launched job, even if that job
// or its parent has changed. Once the launched job has been deleted, the request launches a new one.
func TestRepeatedRequestLaunchesOnce(t *testing.T) {
	w := newWorld(resize(func(*api.Parameterized) {}), backup(true))
	ask := func(parent string, r api.DispatchRequest) string {
		t.Helper()
		d, err := w.dispatch(parent, r)
		switch {
		case err != nil:
			return fmt.Sprintf("%s %s", api.CodeOf(err), err)
		case d.Existing != nil:
			return "known " + d.Existing.Name
		}
		return "new " + d.Child.Name
	}
	says := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
	request := api.DispatchRequest{Meta: small, ID: "a"}
	says(ask("resize", request), "new resize-00000001")
	says(ask("resize", request), "known resize-00000001")
	says(ask("resize", api.DispatchRequest{Meta: small}), "new resize-00000002")
	says(ask("resize", api.DispatchRequest{Meta: small}), "new resize-00000003")
	says(ask("resize", api.DispatchRequest{Meta: small, Payload: []byte("x"), ID: "a"}),
		`conflict id "a" was already used for a different request, which launched job resize-00000001`)
	says(ask("backup", api.DispatchRequest{ID: "a"}), "new backup-00000004") // a different parent
	w.finish("resize-00000001")
	stopped := *w.jobs["resize"]
	stopped.Stopped = true
	w.put(&stopped)
	says(ask("resize", request), "known resize-00000001")
	says(ask("resize", api.DispatchRequest{Meta: small, ID: "b"}),
		`conflict job "resize" is stopped: start it with 'cube task run' first`)
	w.put(resize(func(*api.Parameterized) {}))
	w.forget("resize-00000001")
	says(ask("resize", request), "new resize-00000005")
}

func TestSkippedLaunches(t *testing.T) {
	w := newWorld(backup(false), resize(func(*api.Parameterized) {}))
	first, err := w.dispatch("backup", api.DispatchRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.dispatch("backup", api.DispatchRequest{}); err == nil ||
		err.Error() != `cannot dispatch job "backup": backup-00000001 is still running, and runs must not overlap. `+
			`Wait for it, or run 'cube task stop backup-00000001'` {
		t.Errorf("an overlap: %v", err)
	}
	if _, note, _ := w.due("backup"); wording.Reason(note) != "backup-00000001 is still running" {
		t.Errorf("note of a scheduled run during the dispatch: %q", note)
	}
	w.finish(first.Child.Name)
	if child, note, err := w.due("backup"); err != nil || child == nil {
		t.Errorf("it has finished: %q, %v", note, err)
	}
	for range api.MaxUnfinished {
		if _, err := w.dispatch("resize", api.DispatchRequest{Meta: small}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.dispatch("resize", api.DispatchRequest{Meta: small}); api.CodeOf(err) != api.CodeConflict ||
		!strings.Contains(err.Error(), "the limit of 1000 unfinished runs") {
		t.Errorf("dispatched more jobs than allowed: %v", err)
	}
	w.finish("resize-00000003")
	if _, err := w.dispatch("resize", api.DispatchRequest{Meta: small}); err != nil {
		t.Errorf("one has finished: %v", err)
	}
	minted := w.minted
	if _, err := w.dispatch("resize", api.DispatchRequest{}); err == nil || w.minted != minted {
		t.Errorf("a refusal took %d digits: %v", w.minted-minted, err)
	}
}

// TestRandomLaunches applies random launch times, requests and deletions to a periodic job and a parameterized job. It
// checks that no job is launched twice or overlaps with another, that the right jobs are kept, and that rebuilding the
// table gives the same result.
func TestRandomLaunches(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		overlap := rapid.Bool().Draw(t, "overlap")
		w := newWorld(backup(overlap), resize(func(*api.Parameterized) {}))
		requests := map[string]string{} // by request ID
		launched := map[string]bool{}
		begun := func(c *api.Job) {
			if launched[c.Name] {
				t.Fatalf("%s was launched twice", c.Name)
			}
			launched[c.Name] = true
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				if child, _, err := w.due("backup"); err != nil {
					t.Fatal(err)
				} else if child != nil {
					begun(child)
				}
				again := &Request{Name: "backup", Time: w.now.Unix()}
				if _, _, err := w.table.Launch(again, w.jobs["backup"], w.known(),
					w.now); api.CodeOf(err) != api.CodeConflict {
					t.Fatalf("the same time again: %v", err)
				}
			case 1, 2:
				parent := rapid.SampledFrom([]string{"backup", "resize"}).Draw(t, "parent")
				id := rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "id")
				r := api.DispatchRequest{ID: id}
				if parent == "resize" {
					r.Meta = small
				}
				key := parent + "/" + id
				d, err := w.dispatch(parent, r)
				switch {
				case d.Child != nil:
					if old := requests[key]; id != "" && w.jobs[old] != nil {
						t.Fatalf("%s is launched again, as %s", old, d.Child.Name)
					}
					requests[key] = d.Child.Name
					begun(d.Child)
				case d.Existing != nil:
					if id == "" || requests[key] != d.Existing.Name {
						t.Fatalf("%q finds %s", key, d.Existing.Name)
					}
				case parent == "resize" || overlap || err == nil:
					t.Fatalf("%q: %v", key, err)
				}
			case 3:
				if open := slices.Collect(w.table.RunsInStage("resize", Active)); len(open) > 0 {
					w.finish(rapid.SampledFrom(open).Draw(t, "ends"))
				}
			case 4:
				for _, name := range slices.Collect(w.table.RunsInStage("backup", Active)) {
					w.finish(name)
				}
			case 5:
				for _, parent := range w.table.Parents(0) {
					for _, name := range w.table.Expired(parent, w.jobs[parent]) {
						w.forget(name)
					}
				}
			}
			w.check(t, overlap)
		}
	})
}

func (w *world) check(t *rapid.T, overlap bool) {
	again := New()
	byAge := slices.SortedFunc(maps.Values(w.jobs), func(a,
		b *api.Job) int {
		return int(a.CreateIndex) - int(b.CreateIndex)
	})
	children := map[string][]string{} // newest first
	for _, j := range byAge {
		again.Update(j.Name, nil, j)
		if j.Parent != "" {
			children[j.Parent] = slices.Insert(children[j.Parent], 0, j.Name)
		}
	}
	for _, parent := range []string{"backup", "resize"} {
		got, anew := w.table.Children(parent), again.Children(parent)
		if !slices.Equal(got, children[parent]) || !slices.Equal(anew, got) {
			t.Fatalf("children of %s: %v, after a restore %v, want %v", parent, got, anew, children[parent])
		}
		for _, stage := range []Stage{Active, Finished} {
			a, b := slices.Collect(w.table.RunsInStage(parent, stage)), slices.Collect(again.RunsInStage(parent, stage))
			if !slices.Equal(a, b) {
				t.Fatalf("runs of %s in stage %d: %v, after a restore %v", parent, stage, a, b)
			}
		}
		for _, id := range []string{"a", "b"} {
			x, _ := w.table.requests.Get(request{parent: parent, id: id})
			y, _ := again.requests.Get(request{parent: parent, id: id})
			if x != y || (x.name != "" && w.jobs[x.name] == nil) {
				t.Fatalf("request %s of %s maps to %+v, and to %+v after a restore", id, parent, x, y)
			}
		}
	}
	if open := slices.Collect(w.table.RunsInStage("backup", Active)); !overlap && len(open) > 1 {
		t.Fatalf("%v overlap", open)
	}
}

func TestBlockedScheduleIsAProblemAfter15Minutes(t *testing.T) {
	for interval, wantSkips := range map[time.Duration]int{
		time.Minute: 16, 5 * time.Minute: 4, 15 * time.Minute: 2, time.Hour: 1, 24 * time.Hour: 1,
	} {
		parent, table, now := backup(false), New(), time.Unix(0, 0)
		parent.Launched = &api.Launched{Time: now}
		table.Update("hung", nil, &api.Job{Name: "hung", Parent: parent.Name})
		skips := 0
		for ; !parent.Launched.Blocked && skips < 100; skips++ {
			now = now.Add(interval)
			r := &Request{Name: parent.Name, Time: now.Unix(), Next: now.Add(interval).Unix()}
			var err error
			parent, _, err = table.Launch(r, parent, Jobs{Exists: func(string) bool { return false }}, now)
			if err != nil {
				t.Fatal(err)
			}
		}
		if skips != wantSkips {
			t.Errorf("every %s: blocked after %d skipped launches, want %d", interval, skips, wantSkips)
		}
	}
}
