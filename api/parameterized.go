package api

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Values of Parameterized.Payload, which specifies whether a dispatch has a payload.
const (
	PayloadOptional  = "optional"
	PayloadRequired  = "required"
	PayloadForbidden = "forbidden"
)

const (
	// MaxPayload is the maximum size of a payload in bytes. The payload is stored with the launched job, both in the
	// log and in every server's memory. Store larger data elsewhere, and put a reference to it in the payload.
	MaxPayload = 16 << 10
	// MaxUnfinished is the maximum number of unfinished jobs launched by the same job. If you need more, use a message
	// queue.
	MaxUnfinished = 1000

	maxDispatchID   = 128 // in bytes
	maxDispatchKeys = 64  // number of meta keys
	maxFileName     = 255 // the usual limit of file systems
)

// PayloadDirectory is the directory in the container that contains the payload.
const PayloadDirectory = "/dispatch"

// maxParameterizedName is the maximum length of a parameterized job's name. This leaves room for the hyphen and eight
// digits in the names of launched jobs.
const maxParameterizedName = MaxNameLength - len("-01234567")

// Parameterized makes a job run on request. Each dispatch launches a separate job with the same content. The
// parameterized job itself has no instances.
type Parameterized struct {
	Payload      string   // PayloadOptional, PayloadRequired or PayloadForbidden
	MetaRequired []string `json:",omitempty"` // sorted meta keys that a dispatch must set
	MetaOptional []string `json:",omitempty"` // sorted meta keys that a dispatch may set
}

// DispatchPayload writes the payload of the dispatch to a file for the instances of a task.
type DispatchPayload struct {
	File string // file name without a directory; CUBE_PAYLOAD_FILE contains the full path
}

// DispatchRequest immediately launches a parameterized job with parameters, or a periodic job.
type DispatchRequest struct {
	Payload []byte            `json:",omitempty"`
	Meta    map[string]string `json:",omitempty"`
	// ID, if set, makes the request idempotent. A second request with the same ID does not launch another job, as long
	// as the first one exists.
	ID string `json:",omitempty"`
}

// Dispatched is the request that launched a job.
type Dispatched struct {
	DispatchRequest
	Keys []string `json:",omitempty"` // sorted meta keys that are exposed to the instances
}

// Dispatches launches parameterized and periodic jobs on request.
type Dispatches interface {
	// DispatchJob launches a parameterized or periodic job immediately. It returns the launched job. Changed is false
	// if the request ID was already used. It returns CodeConflict if the job is stopped, has too many unfinished
	// launches, or prohibits overlap while another run is in progress. It returns CodeInvalid if the job does not
	// accept the request.
	DispatchJob(ctx context.Context, name string, r DispatchRequest, w WriteMeta) (*Registered, error)
}

// DispatchEnv returns environment variables with the metadata of the dispatch that launched the job, or nil for other
// jobs. If the dispatch did not set a key, the value comes from the metadata of the job, or is empty.
func (j *Job) DispatchEnv() map[string]string {
	if j.Dispatched == nil {
		return nil
	}
	env := map[string]string{}
	for _, key := range j.Dispatched.Keys {
		value, ok := j.Dispatched.Meta[key]
		if !ok {
			value = j.Meta[key]
		}
		env["CUBE_META_"+key] = value
	}
	return env
}

// Same reports whether two requests have the same content.
func (r *DispatchRequest) Same(other *DispatchRequest) bool {
	return bytes.Equal(r.Payload, other.Payload) && maps.Equal(r.Meta, other.Meta)
}

// Check validates the request independently of any job.
func (r *DispatchRequest) Check() error {
	switch {
	case len(r.Payload) > MaxPayload:
		return Errorf(CodeTooLarge,
			"the payload is %d bytes; the limit is %d. Store larger data elsewhere and pass a reference",
			len(r.Payload), MaxPayload)
	case len(r.ID) > maxDispatchID || !printable(r.ID):
		return Errorf(CodeInvalid, "id must be at most %d bytes of printable text, got %.80q", maxDispatchID, r.ID)
	}
	if err := checkPairs("meta", r.Meta); err != nil {
		return Errorf(CodeInvalid, "%w", err)
	}
	for _, key := range sortedKeys(r.Meta) {
		if strings.ContainsRune(r.Meta[key], 0) {
			return Errorf(CodeInvalid, "meta %s must not contain a NUL character", key)
		}
	}
	return nil
}

// CheckDispatch checks whether a request can launch the job. It runs when log entries are applied, so later versions of
// Cube must accept all requests that it accepts today.
func (j *Job) CheckDispatch(r *DispatchRequest) error {
	if err := r.Check(); err != nil {
		return err
	}
	p := j.Parameterized
	switch {
	case !j.Launches():
		return Errorf(CodeInvalid, "job %.80q cannot be dispatched: it is neither parameterized nor periodic", j.Name)
	case j.Stopped:
		return Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run' first", j.Name)
	case p == nil && len(r.Payload)+len(r.Meta) > 0:
		return Errorf(CodeInvalid, "job %.80q is periodic and does not accept a payload or meta", j.Name)
	case p == nil:
		return nil
	case p.Payload == PayloadForbidden && len(r.Payload) > 0:
		return Errorf(CodeInvalid, "job %.80q does not accept a payload", j.Name)
	case p.Payload == PayloadRequired && len(r.Payload) == 0:
		return Errorf(CodeInvalid, "job %.80q requires a payload", j.Name)
	}
	for _, key := range sortedKeys(r.Meta) {
		if keys := p.keys(); !slices.Contains(keys, key) {
			return Errorf(CodeInvalid, "job %.80q does not accept the meta key %.80q. Accepted keys: %s", j.Name, key,
				orNone(keys))
		}
	}
	missing := slices.DeleteFunc(slices.Clone(p.MetaRequired),
		func(key string) bool { _, ok := r.Meta[key]; return ok })
	if len(missing) > 0 {
		return Errorf(CodeInvalid, "job %.80q requires these meta keys: %s", j.Name, strings.Join(missing, ", "))
	}
	return nil
}

// Dispatch returns the Dispatched field for the job that a request launches. The request must be valid.
func (j *Job) Dispatch(r *DispatchRequest) *Dispatched {
	d := &Dispatched{DispatchRequest: *r}
	if j.Parameterized != nil {
		d.Keys = j.Parameterized.keys()
	}
	return d
}

func orNone(keys []string) string {
	if len(keys) == 0 {
		return "none"
	}
	return strings.Join(keys, ", ")
}

// keys returns the meta keys that a dispatch can have, sorted.
func (p *Parameterized) keys() []string {
	return slices.Sorted(slices.Values(slices.Concat(p.MetaRequired, p.MetaOptional)))
}

func (p *Parameterized) canonicalize() {
	if p.Payload == "" {
		p.Payload = PayloadOptional
	}
	slices.Sort(p.MetaRequired)
	slices.Sort(p.MetaOptional)
}

func (j *Job) validateParameterized() error {
	p := j.Parameterized
	if p == nil {
		return j.validatePayloadFiles()
	}
	var err error
	switch {
	case j.Periodic != nil:
		err = errorAt("",
			"a job cannot be both parameterized and periodic. 'cube task dispatch' also works for periodic jobs")
	case !j.Type.Completes():
		err = errorAt("", "parameterized is only allowed in batch and sysbatch jobs: a %s job runs until it is stopped",
			j.Type)
	case len(j.Name) > maxParameterizedName:
		err = errorAt("",
			"the name of a parameterized job must be at most %d characters: each dispatch adds a suffix",
			maxParameterizedName)
	case !slices.Contains([]string{PayloadOptional, PayloadRequired, PayloadForbidden}, p.Payload):
		err = notOneOf("payload", p.Payload, PayloadOptional, PayloadRequired, PayloadForbidden)
	case len(p.MetaRequired)+len(p.MetaOptional) > maxDispatchKeys:
		err = tooMany("", "meta keys", maxDispatchKeys, len(p.MetaRequired)+len(p.MetaOptional))
	}
	seen := map[string]bool{}
	for list, keys := range [2][]string{p.MetaRequired, p.MetaOptional} {
		name := [2]string{"meta_required", "meta_optional"}[list]
		for _, key := range keys {
			switch {
			case err != nil:
			case !isEnvSuffix(key):
				err = errorAt(name, "%s: invalid key %.80q: use letters, digits and _, "+
					"because the key becomes part of a variable name such as CUBE_META_size", name, key)
			case seen[key]:
				err = errorAt(name, "%s: %.80q is listed twice", name, key)
			}
			seen[key] = true
		}
	}
	if err != nil {
		return in("parameterized", err)
	}
	return j.validatePayloadFiles()
}

// isEnvSuffix reports whether key is valid as the last part of a variable name.
func isEnvSuffix(key string) bool {
	return key != "" && len(key) <= MaxNameLength && !strings.ContainsFunc(key, func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}

func (j *Job) validatePayloadFiles() error {
	for _, t := range j.Tasks {
		if t == nil || t.DispatchPayload == nil {
			continue
		}
		if err := t.validatePayloadFile(j.Parameterized); err != nil {
			return in(fmt.Sprintf("task %q", t.Name), in("dispatch_payload", err))
		}
	}
	return nil
}

func (t *Task) validatePayloadFile(p *Parameterized) error {
	file := t.DispatchPayload.File
	switch {
	case p == nil:
		return errorAt("", "dispatch_payload is only allowed in parameterized jobs")
	case p.Payload == PayloadForbidden:
		return errorAt("", "dispatch_payload is not allowed with payload = %q in parameterized", PayloadForbidden)
	case file == "":
		return errorAt("file", "file is required: specify a name for the payload file, such as input.json")
	case strings.Contains(file, "/") || file == "." || file == ".." || len(file) > maxFileName || !printable(file):
		return errorAt("file", "file must be a file name without a directory, got %.80q", file)
	}
	if TraitsOf(t.Driver).HostFiles && t.User != "" {
		return errorAt("", "dispatch_payload is not supported for %s tasks that set user, "+
			"because that user cannot read the agent's directory", t.Driver)
	}
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.Destination == PayloadDirectory {
			return errorAt("", "the payload is mounted at %s, which is already used by volume %q", PayloadDirectory,
				v.Name)
		}
	}
	if d := t.EphemeralDisk; d != nil && d.Destination == PayloadDirectory {
		return errorAt("", "the payload is mounted at %s, which is already used by ephemeral_disk", PayloadDirectory)
	}
	return nil
}
