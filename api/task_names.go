package api

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// MaxTaskAliases is far more than a Compose service has names.
const MaxTaskAliases = 16

// HostLabel returns the DNS label that a task's name or alias stands for. Compose allows capitals and underscores.
func HostLabel(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// TaskCalled returns the task that has a DNS label as its name or as one of its aliases, or nil.
func (j *Job) TaskCalled(label string) *Task {
	if t := j.Task(label); t != nil {
		return t
	}
	for _, t := range j.Tasks {
		if slices.ContainsFunc(t.allAliases(), func(alias string) bool { return HostLabel(alias) == label }) {
			return t
		}
	}
	return nil
}

// allAliases returns the task's Aliases, and those on its networks.
func (t *Task) allAliases() []string {
	aliases := slices.Clip(t.Aliases)
	for _, n := range t.Networks {
		aliases = append(aliases, n.Aliases...)
	}
	return aliases
}

func (j *Job) validateAliases(t *Task) error {
	switch {
	case len(t.Aliases) > 0 && j.Together:
		return errorAt("aliases", "the job runs together, so put aliases into the task's network block")
	case len(t.Aliases) > MaxTaskAliases:
		return tooMany("aliases", "aliases", MaxTaskAliases, len(t.Aliases))
	}
	for _, alias := range t.Aliases {
		if CheckName(HostLabel(alias)) != nil {
			return errorAt("aliases", "the name %.80q doesn't work across machines: use letters, digits, hyphens and underscores", alias)
		}
		if other := j.TaskCalled(HostLabel(alias)); other != t {
			return errorAt("aliases", "the name %q also leads to task %q: choose another", alias, other.Name)
		}
	}
	return nil
}

// HostMention is a variable whose value looks like the address of a task, such as redis://cache:6379. It is a guess.
type HostMention struct {
	Caller, Callee *Task
	Variable       string
	Port           int // 0 if the value has none
}

// hostInValue matches a host that is a whole value, or follows "//" or "@", and its port. What may follow keeps a
// URL's scheme and user name from matching.
var hostInValue = regexp.MustCompile(`(?:^|//|@)([\w.-]+)(?::(\d{1,5}))?(?:$|[?,]|/(?:$|[^/]))`)

// HostInEnv is what looks like an address in a variable's value.
type HostInEnv struct {
	Variable, Host string
	Port           int // 0 if the value has none
}

// HostsInEnv guesses which hosts a task calls.
func (t *Task) HostsInEnv() (found []HostInEnv) {
	for _, variable := range sortedKeys(t.Env) {
		for _, m := range hostInValue.FindAllStringSubmatch(t.Env[variable], -1) {
			port, _ := strconv.Atoi(m[2])
			inURL := !strings.HasPrefix(m[0], m[1])
			if inURL || holdsHost(variable, port != 0) {
				found = append(found, HostInEnv{variable, m[1], port})
			}
		}
	}
	return found
}

// Mentions returns where the job's tasks seem to name each other in their environments.
func (j *Job) Mentions() (found []HostMention) {
	byLabel := j.tasksByLabel()
	for _, caller := range j.Tasks {
		for _, h := range caller.HostsInEnv() {
			callee := byLabel[HostLabel(h.Host)]
			if callee != nil && callee != caller && !strings.Contains(h.Host, ".") {
				found = append(found, HostMention{Caller: caller, Callee: callee, Variable: h.Variable, Port: h.Port})
			}
		}
	}
	return found
}

// holdsHost reports whether a value such as redis or redis:7 is likely to be a host, given the name of its variable.
func holdsHost(variable string, hasPort bool) bool {
	has := func(word string) bool { return strings.Contains(strings.ToUpper(variable), word) }
	if hasPort {
		return !has("IMAGE") && !has("VERSION")
	}
	return has("HOST") || has("ADDR")
}

func (j *Job) tasksByLabel() map[string]*Task {
	byLabel := map[string]*Task{}
	for _, t := range j.Tasks {
		for _, name := range slices.Concat([]string{t.Name}, t.allAliases()) {
			byLabel[HostLabel(name)] = t
		}
	}
	return byLabel
}

// Needed reports whether another task of the job depends on t while it runs.
func (j *Job) Needed(t *Task) bool {
	return j.Awaited(t.Name, DependHealthy) || j.Awaited(t.Name, DependRunning)
}

// FindCallees returns the value of Callees: the tasks with a port but no route, and those that a task with a port
// depends on or mentions, directly or not. The job must still be as its file has it: not sealed, and without the ports
// of its images.
func (j *Job) FindCallees() []string {
	calls := j.calls()
	// A proxy has its targets in a file of its own, so any task may be behind it.
	isProxy := func(t *Task) bool { return len(t.Routes) > 0 && len(calls[t.Name]) == 0 }
	hasProxy := slices.ContainsFunc(j.Tasks, isProxy)
	var callers []string
	callees := map[string]bool{}
	for _, t := range j.Tasks {
		if len(t.Ports) > 0 || hasProxy {
			callers = append(callers, t.Name)
		}
		if len(t.Ports) > 0 && len(t.Routes) == 0 {
			callees[t.Name] = true
		}
	}
	for i := 0; i < len(callers); i++ {
		for _, name := range calls[callers[i]] {
			if !callees[name] {
				callees[name] = true
				callers = append(callers, name)
			}
		}
	}
	return slices.Sorted(maps.Keys(callees))
}

// calls returns the tasks that each task mentions, or needs to be running.
func (j *Job) calls() map[string][]string {
	calls := map[string][]string{}
	for _, m := range j.Mentions() {
		calls[m.Caller.Name] = append(calls[m.Caller.Name], m.Callee.Name)
	}
	for _, t := range j.Tasks {
		for _, d := range t.DependsOn {
			if d.Condition != DependComplete {
				calls[t.Name] = append(calls[t.Name], d.Task)
			}
		}
	}
	return calls
}

// clusterHost matches a full service name, and its port.
var clusterHost = regexp.MustCompile(`([a-z0-9.-]+)\.` + regexp.QuoteMeta(Zone) + `(?::(\d{1,5})|$|[^\w.-])`)

// ServiceMention is a full service name in a variable.
type ServiceMention struct {
	Name string // relative to Zone
	Port int    // 0 if none follows
}

// ServicesInEnv returns the full service names that the task's variables contain, each once.
func (t *Task) ServicesInEnv() (found []ServiceMention) {
	seen := map[ServiceMention]bool{}
	for _, variable := range sortedKeys(t.Env) {
		for _, m := range clusterHost.FindAllStringSubmatch(t.Env[variable], -1) {
			port, _ := strconv.Atoi(m[2])
			if mention := (ServiceMention{m[1], port}); !seen[mention] {
				seen[mention] = true
				found = append(found, mention)
			}
		}
	}
	return found
}
