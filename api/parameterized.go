package api

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Values of Parameterized.Payload, which specifies whether a dispatch payload is optional, required or forbidden.
const (
	PayloadOptional  = "optional"
	PayloadRequired  = "required"
	PayloadForbidden = "forbidden"
)

const (
	// MaxPayload is the maximum payload size in bytes. The payload is stored with the launched job, both in the log and
	// in memory on every server. Larger inputs should be stored elsewhere and referenced from the payload.
	MaxPayload = 16 << 10
	// MaxUnfinished is the maximum number of unfinished child jobs per parent. Workloads that need more should use a
	// message queue.
	MaxUnfinished = 1000

	// DefaultKeep is the default of Parameterized.Keep, and MaxKeep is its limit.
	DefaultKeep, MaxKeep = 100, 10_000

	maxDispatchID   = 128 // in bytes
	maxDispatchKeys = 64  // number of meta keys
	maxFileName     = 255 // Most file systems limit names to 255 bytes.
)

// PayloadDirectory is the directory that holds the payload inside the container.
const PayloadDirectory = "/dispatch"

// maxParameterizedName is the maximum length of a parameterized job's name. This leaves room for the hyphen and eight
// digits in the names of launched jobs.
const maxParameterizedName = MaxNameLength - len("-01234567")

// Parameterized configures a job to run on demand. Each dispatch launches a child job with the same specification. The
// parameterized job itself has no instances.
type Parameterized struct {
	Payload      string   // PayloadOptional, PayloadRequired or PayloadForbidden
	MetaRequired []string `json:",omitempty"` // meta keys that a dispatch request must set, sorted
	MetaOptional []string `json:",omitempty"` // meta keys that a dispatch request may set, sorted
	// Parallel is the number of runs that may go at once, or 0 for no limit. The others queue, oldest first.
	Parallel int `json:",omitempty"`
	// Keep is the number of finished runs that are kept, with their results and request IDs. 0 means DefaultKeep.
	Keep int `json:",omitempty"`
}

// DispatchPayload makes the dispatch payload available to a task's instances as a file.
type DispatchPayload struct {
	File string // required; file name without a directory; CUBE_PAYLOAD_FILE contains the full path
}

// DispatchRequest is a request to launch a parameterized or periodic job immediately. For parameterized jobs, it also
// carries the parameters.
type DispatchRequest struct {
	Payload []byte            `json:",omitempty"`
	Meta    map[string]string `json:",omitempty"`
	// ID, if set, makes the request idempotent. Repeating a request with the same ID has no effect as long as the job
	// it launched still exists. The repetition may differ in the fields below, so that a scheduler that has restarted
	// need not remember its choices.
	ID string `json:",omitempty"`

	// Node is the name or ID of the only node that may take the run. In a stored run, it is the ID.
	Node string `json:",omitempty"`
	// Resources replaces the size of the job's task. The job must have only one.
	Resources RunSize `json:",omitzero"`
	// Wait is how long the run waits for a node or for quota before it fails. Time in the queue of
	// Parameterized.Parallel doesn't count. Zero means no limit, unless the chosen node is removed.
	Wait time.Duration `json:",omitempty"`
}

// RunSize is the size of each instance of a run. A field that is zero keeps the task's own value.
type RunSize struct {
	CPU    int64 `json:",omitempty"` // thousandths of a core
	Memory int64 `json:",omitempty"` // MiB; both the reservation and the limit
}

// ApplyTo returns a copy of t with this size.
func (s RunSize) ApplyTo(t *Task) *Task {
	sized := *t
	r := &sized.Resources
	r.CPU = cmp.Or(s.CPU, r.CPU)
	if r.CPUMax != 0 {
		r.CPUMax = max(r.CPUMax, r.CPU)
	}
	if s.Memory != 0 {
		r.Memory = s.Memory
		r.MemoryMax = 0
	}
	return &sized
}

// Dispatched records the request that launched a job.
type Dispatched struct {
	DispatchRequest
	Keys []string `json:",omitempty"` // sorted meta keys that are exposed to the instances
	// By limits the run's tokens as TaskAPI.GrantedBy does, because the payload and meta can control its code.
	By Submitter `json:",omitzero"`
}

// Dispatches is the API for launching parameterized and periodic jobs on demand.
type Dispatches interface {
	DispatchJob(ctx context.Context, name string, r DispatchRequest, w WriteMeta) (*Registered, error)
	OpenConsole(ctx context.Context, name string, r ConsoleRequest, w WriteMeta) (*Registered, error)
}

// DispatchEnv returns the job's dispatch metadata as environment variables, or nil if the job was not dispatched. If
// the dispatch request omitted a key, the value comes from the job's own metadata. If the key isn't set there either,
// the variable is empty.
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

// Same reports whether two requests are for the same work.
func (r *DispatchRequest) Same(other *DispatchRequest) bool {
	return bytes.Equal(r.Payload, other.Payload) && maps.Equal(r.Meta, other.Meta)
}

// Dispatch returns the dispatch record to store with the child job that r launches. The request must be valid.
func (j *Job) Dispatch(r *DispatchRequest) *Dispatched {
	d := &Dispatched{DispatchRequest: *r}
	if j.Parameterized != nil {
		d.Keys = j.Parameterized.keys()
	}
	return d
}

// keys returns the sorted list of meta keys allowed in a dispatch request.
func (p *Parameterized) keys() []string {
	return slices.Sorted(slices.Values(slices.Concat(p.MetaRequired, p.MetaOptional)))
}

func (p *Parameterized) canonicalize() {
	if p.Payload == "" {
		p.Payload = PayloadOptional
	}
	if p.Keep == DefaultKeep {
		p.Keep = 0
	}
	slices.Sort(p.MetaRequired)
	slices.Sort(p.MetaOptional)
}

func (j *Job) validateParameterized() error {
	if j.Parameterized != nil {
		if err := j.Parameterized.validate(j); err != nil {
			return inBlock("parameterized", err)
		}
	}
	return j.validatePayloadFiles()
}

func (p *Parameterized) validate(j *Job) error {
	switch {
	case j.Periodic != nil:
		return errorAt("",
			"a job cannot be both parameterized and periodic. 'cube task dispatch' also works for periodic jobs")
	case !j.Type.Completes():
		return errorAt("", "parameterized is only allowed in batch and sysbatch jobs: a %s job runs until it is stopped",
			j.Type)
	case len(ShortName(j.Name)) > maxParameterizedName:
		return errorAt("",
			"the name of a parameterized job must be at most %d characters: each dispatch adds a suffix",
			maxParameterizedName)
	case !slices.Contains([]string{PayloadOptional, PayloadRequired, PayloadForbidden}, p.Payload):
		return notOneOf("payload", p.Payload, PayloadOptional, PayloadRequired, PayloadForbidden)
	}
	if err := p.validateLimits(j.Tasks); err != nil {
		return err
	}
	return p.validateKeys()
}

func (p *Parameterized) validateKeys() error {
	seen := map[string]bool{}
	for list, keys := range [2][]string{p.MetaRequired, p.MetaOptional} {
		name := [2]string{"meta_required", "meta_optional"}[list]
		for _, key := range keys {
			switch {
			case !isEnvSuffix(key):
				return errorAt(name, "%s: invalid key %.80q: use letters, digits and _, because the key becomes part of a variable name such as CUBE_META_size", name, key)
			case seen[key]:
				return errorAt(name, "%s: %.80q is listed twice", name, key)
			}
			seen[key] = true
		}
	}
	return nil
}

func (p *Parameterized) validateLimits(tasks []*Task) error {
	switch {
	case len(p.MetaRequired)+len(p.MetaOptional) > maxDispatchKeys:
		return tooMany("", "meta keys", maxDispatchKeys, len(p.MetaRequired)+len(p.MetaOptional))
	case p.Parallel < 0 || p.Parallel > MaxUnfinished:
		return outOfRange("parallel", 1, MaxUnfinished, p.Parallel)
	case p.Keep < 0 || p.Keep > MaxKeep:
		return outOfRange("keep", 1, MaxKeep, p.Keep)
	case slices.ContainsFunc(tasks, func(t *Task) bool { return t != nil && t.Parallel > 0 && t.Count == 1 }):
		return errorAt("", "to limit how many runs go at once, move parallel into the parameterized block: in a task, it limits the instances of one run")
	}
	return nil
}

// isEnvSuffix reports whether key is a valid suffix for an environment variable name.
func isEnvSuffix(key string) bool {
	return key != "" && len(key) <= MaxNameLength && strings.Trim(key, alphanumerics+"_") == ""
}

func (j *Job) validatePayloadFiles() error {
	for _, t := range j.Tasks {
		if t == nil || t.DispatchPayload == nil {
			continue
		}
		if err := t.validatePayloadFile(j.Parameterized); err != nil {
			return inBlock(fmt.Sprintf("task %q", t.Name), inBlock("dispatch_payload", err))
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
		return errorAt("", "dispatch_payload is not allowed if the parameterized block sets payload = %q",
			PayloadForbidden)
	case file == "":
		return errorAt("file", "file is required: specify a name for the payload file, such as input.json")
	case strings.Contains(file, "/") || file == "." || file == ".." || !printableUpTo(file, maxFileName):
		return errorAt("file", "file must be a file name without a directory, got %.80q", file)
	}
	if TraitsOf(t.Driver).HostFiles && t.User != "" {
		return errorAt("", "dispatch_payload is not supported for %s tasks that set user, because that user cannot read the agent's directory", t.Driver)
	}
	for _, v := range t.Mounts() {
		if v.Destination == PayloadDirectory {
			return errorAt("", "the payload is mounted at %s, which is already used by volume %q", PayloadDirectory,
				v.Name)
		}
	}
	if slices.Contains(t.EphemeralDisks, EphemeralDisk{Destination: PayloadDirectory}) {
		return errorAt("", "the payload is mounted at %s, which is already used by ephemeral_disk", PayloadDirectory)
	}
	return nil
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
	case r.Wait < 0 || r.Wait > maxRun:
		return Errorf(CodeInvalid, "%w", outOfRange("wait", 0, maxRun, r.Wait))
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

// CheckDispatch validates r against the job. It runs when log entries are applied, so any request accepted today must
// also be accepted by future versions of Cube.
func (j *Job) CheckDispatch(r *DispatchRequest) error {
	if err := r.Check(); err != nil {
		return err
	}
	if err := j.checkRunSize(r.Resources); err != nil {
		return err
	}
	p := j.Parameterized
	asksForNode := r.Node != "" || r.Wait != 0
	switch {
	case !j.Launches():
		return Errorf(CodeInvalid, "job %.80q cannot be dispatched: it is neither parameterized nor periodic", j.Name)
	case j.Stopped:
		return Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run%s' first", j.Name,
			NamespaceFlag(j.Namespace()))
	case j.Type.EveryNode() && asksForNode:
		return Errorf(CodeInvalid, `job %.80q runs on every node, so a dispatch cannot choose or wait for one: use type = "batch"`, j.Name)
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
	missing := slices.DeleteFunc(slices.Clone(p.MetaRequired), func(key string) bool {
		_, given := r.Meta[key]
		return given
	})
	if len(missing) > 0 {
		return Errorf(CodeInvalid, "job %.80q requires these meta keys: %s", j.Name, strings.Join(missing, ", "))
	}
	return nil
}

func (j *Job) checkRunSize(size RunSize) error {
	if size == (RunSize{}) {
		return nil
	}
	if len(j.Tasks) > 1 {
		return Errorf(CodeInvalid, "job %.80q has %d tasks, so a dispatch cannot choose its size: set the sizes in the task file", j.Name, len(j.Tasks))
	}
	t := size.ApplyTo(j.Tasks[0])
	if err := t.Resources.validate(t.Driver); err != nil {
		return Errorf(CodeInvalid, "%w", err)
	}
	return nil
}

func orNone(keys []string) string {
	if len(keys) == 0 {
		return "none"
	}
	return strings.Join(keys, ", ")
}
