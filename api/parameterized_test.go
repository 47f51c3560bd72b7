package api

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func resizeJob(change func(*Job)) *Job {
	t := DefaultTask("resize")
	t.Image = "resize"
	j := &Job{Name: "resize", Type: JobBatch, Priority: DefaultPriority, Tasks: []*Task{t},
		Meta: map[string]string{"speed": "slow", "owner": "ada"},
		Parameterized: &Parameterized{MetaRequired: []string{"width", "height"},
			MetaOptional: []string{"speed", "note"}}}
	change(j)
	j.Canonicalize()
	return j
}

func unchangedJob(*Job) {}

// TestCheckDispatch checks which requests a job accepts, and which errors it returns for the others.
func TestCheckDispatch(t *testing.T) {
	size := map[string]string{"width": "3", "height": "4"}
	with := func(key, value string) map[string]string {
		m := maps.Clone(size)
		m[key] = value
		return m
	}
	payload := func(how string) func(*Job) { return func(j *Job) { j.Parameterized.Payload = how } }
	periodic := func(j *Job) {
		j.Parameterized, j.Periodic = nil, &Periodic{Crons: []string{"@daily"}}
	}
	for _, c := range []struct {
		change  func(*Job)
		request DispatchRequest
		want    string // expected error code and start of the message; "" if accepted
	}{
		{unchangedJob, DispatchRequest{Meta: size}, ""},
		{unchangedJob, DispatchRequest{Meta: with("speed", "fast"), Payload: []byte("x"), ID: "one"}, ""},
		{unchangedJob, DispatchRequest{}, `invalid job "resize" requires these meta keys: height, width`},
		{unchangedJob, DispatchRequest{Meta: map[string]string{"width": "3"}},
			`invalid job "resize" requires these meta keys: height`},
		{unchangedJob, DispatchRequest{Meta: with("colour", "red")},
			`invalid job "resize" does not accept the meta key "colour". Accepted keys: height, note, speed, width`},
		{unchangedJob, DispatchRequest{Meta: with("speed", "\x00")},
			"invalid meta speed must not contain a NUL character"},
		{unchangedJob, DispatchRequest{Meta: with("note", strings.Repeat("x", 1<<20))},
			"invalid meta: note must be at most 4096 bytes"},
		{unchangedJob, DispatchRequest{Meta: size, Payload: make([]byte, MaxPayload)}, ""},
		{unchangedJob, DispatchRequest{Meta: size, Payload: make([]byte, MaxPayload+1)},
			"too_large the payload is 16385 bytes; the limit is 16384. Store larger data elsewhere"},
		{unchangedJob, DispatchRequest{Meta: size, ID: strings.Repeat("x", 129)},
			"invalid id must be at most 128 bytes of printable text, got"},
		{unchangedJob, DispatchRequest{Meta: size, ID: "a\nb"},
			"invalid id must be at most 128 bytes of printable text, got \"a\\nb\""},
		{payload(PayloadRequired), DispatchRequest{Meta: size}, `invalid job "resize" requires a payload`},
		{payload(PayloadRequired), DispatchRequest{Meta: size, Payload: []byte{0}}, ""},
		{payload(PayloadForbidden), DispatchRequest{Meta: size, Payload: []byte{0}},
			`invalid job "resize" does not accept a payload`},
		{payload(PayloadForbidden), DispatchRequest{Meta: size}, ""},
		{func(j *Job) { j.Stopped = true }, DispatchRequest{Meta: size},
			`conflict job "resize" is stopped: start it with 'cube task run' first`},
		{func(j *Job) { j.Parameterized = nil }, DispatchRequest{},
			`invalid job "resize" cannot be dispatched: it is neither parameterized nor periodic`},
		{func(j *Job) { j.Parameterized = &Parameterized{} }, DispatchRequest{Meta: size},
			`invalid job "resize" does not accept the meta key "height". Accepted keys: none`},
		{func(j *Job) { j.Type = JobSysbatch }, DispatchRequest{Meta: size}, ""},
		{periodic, DispatchRequest{}, ""},
		{periodic, DispatchRequest{ID: "one"}, ""},
		{periodic, DispatchRequest{Meta: size},
			`invalid job "resize" is periodic and does not accept a payload or meta`},
		{periodic, DispatchRequest{Payload: []byte{0}},
			`invalid job "resize" is periodic and does not accept a payload or meta`},
	} {
		j := resizeJob(c.change)
		if err := j.Validate(); err != nil {
			t.Fatal(err)
		}
		err, got := j.CheckDispatch(&c.request), ""
		if err != nil {
			got = fmt.Sprintf("%s %s", CodeOf(err), err)
		}
		if (c.want == "" && got != "") || !strings.HasPrefix(got, c.want) || strings.Contains(got, "\n") {
			t.Errorf("%.80q: got %.120q, want %q", fmt.Sprint(c.request), got, c.want)
		}
	}
}

// TestDispatchEnv checks that values come from the dispatch or, if it does not set them, from the job's meta. If
// neither sets them, they must be empty. Other meta keys must not be included.
func TestDispatchEnv(t *testing.T) {
	j := resizeJob(unchangedJob)
	if got := j.DispatchEnv(); len(got) != 0 {
		t.Errorf("a job that was not dispatched has %v", got)
	}
	j.Dispatched = j.Dispatch(&DispatchRequest{Meta: map[string]string{"width": "3", "height": ""}})
	want := map[string]string{"CUBE_META_width": "3", "CUBE_META_height": "", "CUBE_META_speed": "slow",
		"CUBE_META_note": ""}
	if got := j.DispatchEnv(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestInvalidParameterized checks errors that the tests of package jobspec do not cover.
func TestInvalidParameterized(t *testing.T) {
	for want, change := range map[string]func(*Job){
		"parameterized: the name of a parameterized job must be at most 54 " +
			"characters: each": func(j *Job) { j.Name = strings.Repeat("x", 55) },
		"parameterized: at most 64 meta keys are allowed, got " +
			"65": func(j *Job) { j.Parameterized.MetaRequired = make([]string, 63) },
		`parameterized: meta_required: invalid key "": use letters, digits and _, because the key`: func(j *Job) {
			j.Parameterized.MetaRequired = []string{""}
		},
		`parameterized: meta_required: invalid key "größe": use letters, digits and _, because the`: func(j *Job) {
			j.Parameterized.MetaRequired = []string{"größe"}
		},
		"dispatch_payload: the payload is mounted at /dispatch, which is already used by":      payloadBeside,
		"dispatch_payload: dispatch_payload is not supported for raw_exec tasks that set user": payloadOfUser,
	} {
		if err := resizeJob(change).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func payloadBeside(j *Job) {
	j.Tasks[0].DispatchPayload = &DispatchPayload{File: "x"}
	j.Tasks[0].EphemeralDisks = []EphemeralDisk{{Destination: PayloadDirectory}}
}

func payloadOfUser(j *Job) {
	j.Tasks[0].DispatchPayload = &DispatchPayload{File: "x"}
	j.Tasks[0].Driver = "raw_exec"
	j.Tasks[0].Image = ""
	j.Tasks[0].Command = "/bin/true"
	j.Tasks[0].User = "nobody"
}
