package api

import (
	"strings"
	"testing"
)

func TestUnknownVariablesAreInvalid(t *testing.T) {
	job := func(change func(*Job)) *Job {
		task := DefaultTask("tram")
		task.Image = "tram/line:7"
		task.Ports = []Port{{Label: "http"}, {Label: "grpc-web"}}
		task.Parts = []TaskPart{{Name: "proxy", Kind: KindSidecar, Image: "proxy:1", Resources: task.Resources}}
		j := &Job{Name: "tram", Type: JobService, Tasks: []*Task{task}}
		j.Canonicalize()
		change(j)
		return j
	}
	env := func(value string) func(*Job) {
		return func(j *Job) { j.Tasks[0].Env = map[string]string{"WHERE": value} }
	}
	for name, c := range map[string]struct {
		change func(*Job)
		want   string // "" for a valid job
	}{
		"port":           {env("${CUBE_PORT_http} ${CUBE_ADDR_grpc_web} ${CUBE_PORT_grpc-web}"), ""},
		"shell variable": {env("${HOME:-${CUBE_NODE_NAME}}"), ""},
		"misspelled port": {env("${CUBE_PORT_htpp}"),
			"unknown variable ${CUBE_PORT_htpp}: known variables are CUBE_PORT_"},
		"misspelled name": {env("${CUBE_NODENAME}"),
			"unknown variable ${CUBE_NODENAME}: known variables are CUBE_ADDR_"},
		"in args": {func(j *Job) { j.Tasks[0].Args = []string{"${CUBE_MEMROY}"} },
			"args: unknown variable"},
		"in config": {func(j *Job) { j.Tasks[0].Config = map[string]any{"hostname": "${CUBE_ALLOC}"} },
			"config: hostname: unknown variable"},
		"in a sidecar": {func(j *Job) { j.Tasks[0].Parts[0].Command = "${CUBE_VOLUME_DATA}" },
			`sidecar "proxy": command: unknown variable`},
		"meta": {env("${CUBE_META_size}"), "unknown variable ${CUBE_META_size}"},
		"disk": {env("${CUBE_ALLOC_DIR}"), "unknown variable ${CUBE_ALLOC_DIR}"},
	} {
		err := job(c.change).Validate()
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}
