package api

import (
	"slices"
	"strings"
)

// Variables returns the sorted names of the CUBE_ variables that a task can use as ${NAME}. Hyphens in labels become
// underscores in these names.
func (j *Job) Variables(t *Task) []string {
	names := []string{"CUBE_ALLOC_ID", "CUBE_ALLOC_NAME", "CUBE_ALLOC_INDEX", "CUBE_JOB_NAME", "CUBE_TASK_NAME",
		"CUBE_NAMESPACE", "CUBE_NODE_ID", "CUBE_NODE_NAME", "CUBE_DATACENTER", "CUBE_CPU", "CUBE_MEMORY"}
	for _, p := range t.Ports {
		label := VariableName(p.Label)
		names = append(names, "CUBE_IP_"+label, "CUBE_ADDR_"+label, "CUBE_HOST_PORT_"+label, "CUBE_PORT_"+label)
	}
	for _, d := range t.Devices {
		device := "CUBE_DEVICE_" + strings.ToUpper(VariableName(d.Type))
		names = append(names, device, device+"_SHARE")
	}
	for _, v := range t.Volumes {
		names = append(names, "CUBE_VOLUME_"+VolumeKey(v.Name))
	}
	if t.EphemeralDisk != nil {
		names = append(names, "CUBE_ALLOC_DIR")
	}
	if t.DispatchPayload != nil {
		names = append(names, "CUBE_PAYLOAD_FILE")
	}
	if slices.ContainsFunc(t.Templates, Template.InSecretsDirectory) {
		names = append(names, SecretsVariable)
	}
	var keys []string
	if p := j.Parameterized; p != nil {
		keys = slices.Concat(p.MetaRequired, p.MetaOptional)
	}
	if d := j.Dispatched; d != nil {
		keys = d.Keys
	}
	for _, key := range keys {
		names = append(names, "CUBE_META_"+key)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// VariableName replaces the hyphens in label with underscores, because shells do not allow hyphens in variable names.
func VariableName(label string) string { return strings.ReplaceAll(label, "-", "_") }

// VolumeKey converts a volume name to the NAME part of its CUBE_VOLUME_NAME variable.
func VolumeKey(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }
