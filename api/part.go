package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// PartKind identifies a task part as a sidecar or a particular type of hook.
type PartKind string

const (
	KindPrestart PartKind = "prestart" // A prestart hook runs to completion before each start of the main container.
	KindSidecar  PartKind = "sidecar"  // A sidecar runs alongside the main container and shares its network.
	KindPoststop PartKind = "poststop" // A poststop hook runs once, after the main container exits for the last time.
)

// PartKinds returns all sidecar and hook kinds in execution order.
func PartKinds() []PartKind { return []PartKind{KindPrestart, KindSidecar, KindPoststop} }

// TaskPart is a sidecar or lifecycle hook. It is placed together with the task's main container and shares the
// instance's ports.
type TaskPart struct {
	Name      string            // required
	Kind      PartKind          // required
	Image     string            `json:",omitempty"` // if empty, the task's image is used; see ImageIn
	Command   string            `json:",omitempty"`
	Args      []string          `json:",omitempty"`
	Env       map[string]string `json:",omitempty"`
	User      string            `json:",omitempty"`
	WorkDir   string            `json:",omitempty"`
	Resources Resources
	// Volumes lists which of the task's volumes to mount, sorted by name. Each is mounted at the same path as in the
	// main container.
	Volumes []string `json:",omitempty"`
	// Timeout limits how long a prestart or poststop hook may run. Zero means no limit and is allowed only for prestart
	// hooks.
	Timeout   time.Duration  `json:",omitempty"`
	Config    map[string]any `json:",omitempty"` // see Task.Config
	Sensitive []string       `json:",omitempty"` // see Task.Sensitive
	Secrets   SecretVersions `json:",omitempty"` // see Task.Secrets
	Templates []Template     `json:",omitempty"` // see Task.Templates

	SensitiveValues SensitiveValues `json:",omitempty"` // see Task.SensitiveValues
	ImageVolumes    []string        `json:",omitempty"` // see Task.ImageVolumes; not set for the task's own image
}

// MaxTaskParts is the maximum number of sidecars and hooks in a task.
const MaxTaskParts = 16

// UnmarshalJSON applies defaults for missing keys and rejects unknown keys.
func (p *TaskPart) UnmarshalJSON(b []byte) error {
	type plain TaskPart // avoids infinite recursion
	v := plain(DefaultPart("", ""))
	v.Resources.Memory = memoryUnset
	if err := DecodeJSON(b, &v); err != nil {
		return err
	}
	v.Resources.defaultMemory()
	*p = TaskPart(v)
	return nil
}

// Part returns the sidecar or hook with the given name, or nil if there is none.
func (t *Task) Part(name string) *TaskPart {
	i := slices.IndexFunc(t.Parts, func(p TaskPart) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &t.Parts[i]
}

// ImageIn returns the image that p runs as a part of t. The default isn't stored, because the digest of a built image
// is only known once the job is submitted.
func (p *TaskPart) ImageIn(t *Task) string { return cmp.Or(p.Image, t.Image) }

// AsTask returns the sidecar or hook as a standalone task: a copy of t with p's settings and only the volumes that p
// mounts.
func (p *TaskPart) AsTask(t *Task) *Task {
	c := *t
	c.Image = p.ImageIn(t)
	c.ImageVolumes = p.ImageVolumes
	c.Command = p.Command
	c.Args = p.Args
	c.Env = p.Env
	c.Sensitive = p.Sensitive
	c.SensitiveValues = p.SensitiveValues
	c.Secrets = p.Secrets
	c.Templates = p.Templates
	c.API = nil
	c.User = p.User
	c.WorkDir = p.WorkDir
	c.Resources = p.Resources
	c.Config = p.Config
	if runtime := RuntimeOf(t.Config); runtime != "" { // A hook runs the same code, so it gets the same isolation.
		c.Config = map[string]any{"runtime": runtime}
		maps.Copy(c.Config, p.Config)
	}
	unlisted := func(v VolumeRequest) bool { return !slices.Contains(p.Volumes, v.Name) }
	c.Volumes = slices.DeleteFunc(slices.Clone(t.Volumes), unlisted)
	c.SharedMounts = slices.DeleteFunc(slices.Clone(t.SharedMounts), unlisted)
	return &c
}

// Reserved returns the resources that an instance reserves on its node. The main container and its sidecars run
// together, so their requests are summed. Hooks run on their own, so a hook only increases the reservation for a
// resource if it needs more than that sum.
func (t *Task) Reserved() Resources {
	// Limits are never reserved. Adding to a zero value copies every other field.
	held := Resources{}.Add(t.Resources)
	for i := range t.Parts {
		if p := &t.Parts[i]; p.Kind == KindSidecar {
			held = held.Add(p.Resources)
		}
	}
	for i := range t.Parts {
		if p := &t.Parts[i]; p.Kind != KindSidecar {
			held = held.Max(p.Resources)
		}
	}
	return held
}

// canonicalizeParts sorts sidecars and hooks into execution order. Hooks of the same kind stay in the order they appear
// in the task file.
func (t *Task) canonicalizeParts() {
	slices.SortStableFunc(t.Parts, func(a, b TaskPart) int {
		kinds := PartKinds()
		byKind := cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind))
		if byKind == 0 && a.Kind == KindSidecar {
			return cmp.Compare(a.Name, b.Name)
		}
		return byKind
	})
	for i := range t.Parts {
		p := &t.Parts[i]
		slices.Sort(p.Volumes)
		p.Sensitive, p.Secrets = canonicalEnv(p.Env, p.Sensitive)
		canonicalizeTemplates(p.Templates)
		if p.Kind == KindPoststop && p.Timeout == 0 {
			p.Timeout = DefaultPoststopTimeout
		}
	}
}

func (t *Task) validateParts() error {
	if len(t.Parts) > MaxTaskParts {
		return tooMany("", "sidecar, prestart and poststop blocks", MaxTaskParts, len(t.Parts))
	}
	for i := range t.Parts {
		p := &t.Parts[i]
		block := fmt.Sprintf("%s %q", p.Kind, p.Name)
		if !slices.Contains(PartKinds(), p.Kind) {
			return inBlock(fmt.Sprintf("part %q", p.Name),
				notOneOf("kind", string(p.Kind), string(KindPrestart), string(KindSidecar), string(KindPoststop)))
		}
		if err := CheckName(p.Name); err != nil {
			return inBlock(block, errorAt("", "the name %w", err))
		}
		if slices.ContainsFunc(t.Parts[:i], func(o TaskPart) bool { return o.Name == p.Name }) {
			return inBlock(block, errorAt("", "the task already has a sidecar or hook named %q", p.Name))
		}
		if TraitsOf(t.Driver).Program {
			return inBlock(block, errorAt("", "%s is not supported by the %s driver, which does not run containers", p.Kind,
				t.Driver))
		}
		if err := p.validate(t); err != nil {
			return inBlock(block, err)
		}
	}
	if held := t.Reserved(); len(t.Parts) > 0 && max(held.CPU, held.Memory, held.Disk) > maxResource {
		return errorAt("resources", "the task and its sidecars request more resources than any machine has")
	}
	return nil
}

func (p *TaskPart) validate(t *Task) error {
	// Reuse task validation for the shared settings.
	c := p.AsTask(t)
	for _, check := range []func() error{c.validateProgram, c.validateEnvironment, c.validateTemplates} {
		if err := check(); err != nil {
			return err
		}
	}
	for i, name := range p.Volumes {
		switch {
		case !slices.ContainsFunc(t.Mounts(), func(v VolumeRequest) bool { return v.Name == name }):
			return errorAt("volumes", "volumes: the task does not define volume %.80q", name)
		case i > 0 && p.Volumes[i-1] == name:
			return errorAt("volumes", "volumes: %q is listed twice", name)
		}
	}
	switch {
	case p.Config["runtime"] != nil:
		return inBlock("config", errorAt("runtime", "runtime must be set in the task's config, which also covers hooks"))
	case p.Kind == KindSidecar && RuntimeOf(t.Config) != "":
		return errorAt("", "a task with a runtime cannot have sidecars, because gVisor and Kata don't share a container's network: use a separate task")
	case p.Kind == KindSidecar && p.Timeout != 0:
		return errorAt("timeout", "timeout is not allowed in a sidecar, which runs as long as the main container")
	case p.Timeout != 0 && !inRange(p.Timeout, time.Second, maxTimeout):
		return outOfRange("timeout", time.Second, maxTimeout, p.Timeout)
	}
	if p.Kind == KindSidecar {
		for _, name := range []string{"dns", "dns_options", "dns_search", "domainname", "extra_hosts", "hostname",
			"network_mode"} {
			if _, ok := p.Config[name]; ok {
				return inBlock("config",
					errorAt(name,
						"%s must be set in the task's config, because sidecars share the main container's network",
						name))
			}
		}
		sysctls, _ := OptionStringMap(p.Config["sysctls"])
		for _, name := range sortedKeys(sysctls) {
			if strings.HasPrefix(name, "net.") {
				return inBlock("config", errorAt("sysctls",
					"%.80s must be set in the task's config, because sidecars share the main container's network",
					name))
			}
		}
	}
	return inBlock("resources", p.Resources.validate(t.Driver))
}

// PartStatus is the status of a sidecar or hook. It is fetched from the node on demand and never persisted.
type PartStatus struct {
	Name       string
	Kind       PartKind
	Phase      Phase
	Restarts   int       `json:",omitempty"`
	ExitCode   *int      `json:",omitempty"` // exit code of the latest run
	Signal     int       `json:",omitempty"` // the signal that ended the latest run
	OOM        bool      `json:",omitempty"` // the latest run was killed for lack of memory
	Message    string    `json:",omitempty"`
	StartedAt  time.Time // zero if it never started
	FinishedAt time.Time // zero if it has not finished
}
