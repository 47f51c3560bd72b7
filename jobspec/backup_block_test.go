package jobspec

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func inVolume(body string) string {
	return "volume \"data\" {\ndestination = \"/data\"\n" + body + "\n}\n"
}

func TestBackupBlockChangesInPlace(t *testing.T) {
	without := mustParseWeb(t, inVolume(""))
	for body, want := range map[string]api.VolumeBackupPolicy{
		``:                   {Every: 6 * time.Hour, Keep: 28, MaxPause: 30 * time.Second},
		`pause = false`:      {Every: 6 * time.Hour, Keep: 28, NoPause: true},
		`command = ["dump"]`: {Every: 6 * time.Hour, Keep: 28, Command: []string{"dump"}},

		"every = \"1m\"\nkeep = 2\nmax_pause = \"5s\"": {Every: time.Minute, Keep: 2, MaxPause: 5 * time.Second},

		`continuous = "postgres"`: {Every: 6 * time.Hour, Keep: 28, MaxPause: 30 * time.Second, Continuous: "postgres",
			Rehearse: 7 * 24 * time.Hour},
		"continuous = \"postgres\"\nrehearse = false": {Every: 6 * time.Hour, Keep: 28, MaxPause: 30 * time.Second,
			Continuous: "postgres", NoRehearsal: true},
	} {
		j := mustParseWeb(t, inVolume("backup {\n"+body+"\n}"))
		if !api.SameInstance(without.Tasks[0], j.Tasks[0]) || api.DiffJobs(without, j).Kind != api.DiffEdited {
			t.Errorf("%s: not a change in place", body)
		}
		if got := j.Tasks[0].Volumes[0].Backup; !reflect.DeepEqual(got, &want) {
			t.Errorf("%s: got %+v, want %+v", body, got, want)
		}
	}
}

func TestBackupBlocksThatCannotWork(t *testing.T) {
	block := func(body string) string { return inVolume("backup {\n" + body + "\n}") }
	for want, body := range map[string]string{
		"every must be between":    block(`every = "59s"`),
		"every must be positive":   block(`every = "0s"`),
		"keep must be":             block(`keep = 0`),
		"must not be empty":        block(`command = []`),
		"pause = true is not":      block("command = [\"d\"]\npause = true"),
		"with command":             block("command = [\"d\"]\nmax_pause = \"1s\""),
		"with pause = false":       block("pause = false\nmax_pause = \"1s\""),
		`must be "postgres"`:       block(`continuous = "mysql"`),
		"never pauses it":          block("continuous = \"postgres\"\npause = false"),
		"only rehearses":           block(`rehearse = "24h"`),
		`"24h", or false`:          block("continuous = \"postgres\"\nrehearse = true"),
		"rehearse must be between": block("continuous = \"postgres\"\nrehearse = \"1s\""),
		"read-only":                inVolume("read_only = true\nbackup {}"),
		"in a system job":          "type = \"system\"\n" + block(""),
		"a batch job ends":         "type = \"batch\"\n" + block(`command = ["d"]`),
	} {
		if _, err := parseWeb(body); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	j, other := mustParseWeb(t, block("")), mustParseWeb(t, block("keep = 1")).Tasks[0]
	other.Name = "worker"
	j.Tasks = append(j.Tasks, other)
	if err := j.Validate(); err == nil || !strings.Contains(err.Error(), "a different backup block") {
		t.Errorf("two blocks for one volume: %v", err)
	}
}
