package api

import (
	"bytes"
	"encoding/json"
)

// AddressVariable is the variable that holds the address of an instance's slot.
const AddressVariable = "CUBE_IP"

// canonicalizeStableAddress sets StableAddress for a task that mentions AddressVariable anywhere, even if it leaves the
// variable to a shell. The state machine can't find that out, because sensitive values reach it encrypted.
func (j *Job) canonicalizeStableAddress(t *Task) {
	if t.StableAddress || len(t.Ports) == 0 || j.Type.EveryNode() {
		return
	}
	text, _ := json.Marshal(t) // Validation refuses a task that can't be encoded.
	mentions := bytes.Count(text, []byte(AddressVariable))
	portVariables := bytes.Count(text, []byte(AddressVariable+"_")) // such as CUBE_IP_http
	t.StableAddress = mentions > portVariables
}

func (j *Job) validateStableAddress(t *Task) error {
	if obstacle := j.addressObstacle(t); t.StableAddress && obstacle != "" {
		return errorAt("stable_address", "stable_address %s", obstacle)
	}
	return nil
}

// addressObstacle says why the task can't have an address for every slot, or returns "" if it can.
func (j *Job) addressObstacle(t *Task) string {
	switch {
	case len(t.Ports) == 0:
		return `requires a port, but the task defines none: add port "name" { to = 8080 }`
	case j.Type.EveryNode():
		return "is not available in a " + string(j.Type) + " job, which has no fixed number of instances: use a job with a count"
	}
	return ""
}
