package convert

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
	"cube/jobspec"
)

// Project is a Compose project as compose-go has loaded it, with absolute paths. A service only has env
// files if its task must read them itself.
type Project struct {
	*types.Project
	// Hidden has the values that the project's texts refer to.
	Hidden *HiddenValues
	// Written has the values with variables, by service, and under "" those outside the services. It is nil unless the
	// task file must follow later changes of the variables.
	Written map[string][]Written
	// Refused lists the project's keys that match RefusedKeys.
	Refused []string
	// HostPaths has the sources of the bind mounts that are written as absolute paths.
	HostPaths map[string]bool
	// Exists reports whether there is a file or directory at an absolute path.
	Exists func(path string) bool
	// ReadFile reads a Dockerfile, given its absolute path.
	ReadFile func(path string) (string, error)
	// Position finds a key such as services.web.ports in the project's files.
	Position func(key string) (file string, line int)
}

// ComposeJob is the task file for a Compose project. Its Variables have the real values of the sensitive variables.
type ComposeJob struct {
	Result
	Tasks    map[string]string // by service
	Volumes  map[string]string // the names that Compose gives the volumes in Docker, by their source in the task file
	External map[string]bool   // the sources of the volumes that Compose would not create
	// Scheduled has the names of the further jobs, one for each service with a schedule.
	Scheduled []string
	// Bases has the images of the project that each task's build uses. The task file can't say that.
	Bases map[string][]BaseImage

	project *Project
	draft   *node
}

// Origin returns the file, line and key in the project that a line of the task file comes from.
func (j *ComposeJob) Origin(line int) string {
	key := "services"
	for _, n := range j.draft.nodesAtLine(line) {
		key = cmp.Or(n.what, key)
	}
	return j.project.locate(key)
}

func (p *Project) locate(key string) string {
	file, line := p.Position(key)
	return printable(fmt.Sprintf("%s:%d: %s", file, line, key))
}

// compose holds the state for translating a project.
type compose struct {
	conversion
	project   *Project
	out       *ComposeJob
	job       *node
	services  []*service // sorted by name
	scheduled []*service // those of them that have a schedule, and so a job of their own
	byName    map[string]*service
	variables map[string]*variable // by label
	visible   map[string]bool      // the names of the variables whose values the job shows
	used      map[int]bool         // the markers that have been written for the current service
	owners    map[string]string    // see claim
	refusals  []string
	spreads   bool // the services may run on different machines
}

// Compose writes the task file that means the same as the project. If that is impossible, the error has a line for each
// key that Cube can't honor.
func Compose(p *Project, o Options) (*ComposeJob, error) {
	c := translate(p, o, map[string]bool{})
	for _, v := range c.variables {
		if v.hidden && c.visible[v.Name] { // Its hidden uses were written before that was known.
			return translate(p, o, c.visible).validate()
		}
	}
	return c.validate()
}

func translate(p *Project, o Options, visible map[string]bool) *compose {
	c := &compose{conversion: conversion{Options: o, draft: &node{isBlock: true, compact: true}}, project: p,
		byName: map[string]*service{}, variables: map[string]*variable{}, visible: visible, owners: map[string]string{}}
	c.out = &ComposeJob{Result: Result{Variables: map[string]string{}}, Tasks: map[string]string{},
		Volumes: map[string]string{}, External: map[string]bool{}, Bases: map[string][]BaseImage{},
		project: p, draft: c.draft}
	c.draft.note("Generated from the Compose project " + p.Name + ".")
	c.job = &node{key: "job", label: JobName(p.Name), isBlock: true}
	c.job.attr("defaults", `"compose"`, 0)
	c.readExtension()
	if !c.spreads {
		c.job.attr("together", "true", 0)
	}
	c.refuseKeys()
	for _, name := range sortedKeys(p.Services) {
		s := &service{compose: c, job: c.job, spec: p.Services[name], key: "services." + name}
		if HasSchedule(s.spec) {
			s.job = s.newScheduledJob()
			c.scheduled = append(c.scheduled, s)
		}
		s.task = s.job.block("task", c.claim("task", name, name, s.key), 0).named(s.key)
		c.out.Tasks[name] = s.task.label
		c.services = append(c.services, s)
		c.byName[name] = s
	}
	for _, s := range c.services {
		c.used = map[int]bool{}
		s.resolveContainerName()
		s.write()
		s.written = c.used
	}
	c.writeMounts()
	if c.spreads {
		c.writeSpread()
	} else {
		c.writeNetworks()
	}
	for _, s := range c.services {
		s.writeReleaseVolumes()
		s.task.dropEmpty("config", "resources")
	}
	c.writeMeta()
	jobs := []*node{c.job}
	for _, s := range c.scheduled {
		s.checkSchedule()
		s.borrowVolumes()
		jobs = append(jobs, s.job)
		c.out.Scheduled = append(c.out.Scheduled, s.job.label)
	}
	c.keepVariables()
	c.writeVariables()
	c.draft.children = append(c.draft.children, jobs...)
	return c
}

func (c *compose) validate() (_ *ComposeJob, err error) {
	text := c.draft.render()
	if len(c.refusals) == 0 {
		for _, d := range jobspec.Diagnostics(text, c.FileName, c.out.Variables) {
			c.refusals = append(c.refusals, c.out.Origin(d.Line)+": "+d.Message)
		}
	}
	if len(c.refusals) > 0 {
		const maxShown = 20
		shown := c.refusals[:min(len(c.refusals), maxShown)]
		return nil, api.Errorf(api.CodeInvalid, "%s", strings.Join(shown, "\n"))
	}
	c.out.Outside = c.outside
	c.out.HCL, err = jobspec.Format(text, c.FileName)
	return c.out, err
}

// refuse records that Cube can't honor a key.
func (c *compose) refuse(key, format string, args ...any) {
	text := c.project.locate(key) + ": " + printable(fmt.Sprintf(format, args...))
	if !slices.Contains(c.refusals, text) {
		c.refusals = append(c.refusals, text)
	}
}

// claim turns name into a label. It refuses two owners with the same label. It doesn't number them,
// because the second owner would get the label and the data of the first when the first is removed.
func (c *compose) claim(kind, name, owner, key string) string {
	label := labelOf(kind, name)
	if other, taken := c.owners[kind+" "+label]; taken && other != owner {
		c.refuse(key, "%s and %s would both become the %s %s: rename one of them", other, owner, kind, label)
	}
	c.owners[kind+" "+label] = owner
	return label
}

func labelOf(kind, name string) string {
	label := dnsLabel(name, kind)
	isASCII := len([]rune(name)) == len(name)
	if len(name) > api.MaxNameLength || !isASCII {
		// The label loses letters, so a checksum keeps it unique.
		suffix := "-" + checksum(name)
		label = label[:min(len(label), api.MaxNameLength-len(suffix))] + suffix
	}
	return label
}

// JobName returns the name of a project's job, without a namespace.
func JobName(project string) string { return dnsLabel(project, "app") }

// TaskName returns the name of a service's task.
func TaskName(service string) string { return labelOf("task", service) }

// relative makes an absolute path relative to the project's directory.
func (c *compose) relative(file string) string {
	if rel, err := filepath.Rel(c.project.WorkingDir, file); err == nil {
		file = rel
	}
	return filepath.ToSlash(file)
}

// localPath returns the expression by which the task file refers to an absolute path.
func (c *compose) localPath(file string) string { return quote(path.Join(c.Dir, c.relative(file))) }

func (c *compose) service(name string) *service { return c.byName[name] }

func sortedKeys[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }
