package previews

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"cube/api"
	"cube/api/wording"
)

// host returns a host of the preview. It is one label below the domain, so that a wildcard certificate covers it.
func (a *adapter) host(label string) string {
	const hashLength = len("-123456")
	prefix := a.name + "-"
	if strings.Contains(a.name, "-") { // Otherwise, a-b-shop could belong to preview a or to a-b.
		prefix += "-"
	}
	room := api.MaxNameLength - len(prefix)
	if len(label) > room || strings.Contains(label, "--") {
		hashed := fmt.Sprintf("%.*s-%.3x", max(0, room-hashLength), label, sha256.Sum256([]byte(label)))
		words := strings.FieldsFunc(hashed, func(r rune) bool { return r == '-' })
		label = strings.Join(words, "-") // No double hyphen remains.
	}
	return prefix + label + "." + a.domain
}

// owns reports whether a.host can return the host. That holds for at most one preview.
func (a *adapter) owns(host string) bool {
	label, _, _ := strings.Cut(strings.TrimPrefix(host, a.name), ".")
	return a.host(strings.TrimLeft(label, "-")) == host
}

// chooseHosts names each host after its first label. If several hosts have the same first label, it uses all labels.
func (a *adapter) chooseHosts(jobs []*api.Job) {
	a.hosts = map[string]string{}
	byLabel := map[string][]string{}
	for _, j := range jobs {
		for _, c := range j.RouteClaims() {
			// The file from 'cube task init' puts the namespace in front.
			label, _, _ := strings.Cut(strings.TrimPrefix(c.Host, j.Namespace()+"."), ".")
			if c.Host != "" && !a.owns(c.Host) {
				byLabel[label] = append(byLabel[label], c.Host)
			}
		}
	}
	spelled := strings.NewReplacer("*", "any", ".", "-")
	for _, label := range slices.Sorted(maps.Keys(byLabel)) {
		hosts := slices.Compact(slices.Sorted(slices.Values(byLabel[label])))
		for _, host := range hosts {
			a.hosts[host] = a.host(spelled.Replace(label))
			if len(hosts) > 1 {
				a.hosts[host] = a.host(spelled.Replace(host))
			}
			if host == api.PublicIPHost { // It has no dot, so replaceHosts leaves it in the settings.
				a.note("%s becomes %s", host, a.hosts[host])
				continue
			}
			a.note("%s becomes %s, also in the tasks' settings", host, a.hosts[host])
			a.warnAboutCookies(jobs[0], host)
		}
	}
}

func (a *adapter) warnAboutCookies(j *api.Job, host string) {
	site := strings.TrimPrefix(strings.TrimPrefix(host, "www."), "*.")
	belowSite := strings.Contains(site, ".") && strings.HasSuffix("."+a.domain, "."+site)
	if !belowSite {
		return
	}
	if len(a.Warnings) == 0 && a.snapshot.Preview(j.Namespace()) == nil {
		a.Warnings = append(a.Warnings, wording.JobWarning(j.Name,
			fmt.Sprintf("the previews are below %s, so browsers can share its cookies with them", site),
			"Give the previews a domain of their own."))
	}
}

func (a *adapter) moveRoutes(t *api.Task) {
	for i := range t.Routes {
		r := &t.Routes[i]
		r.Host = cmp.Or(a.hosts[r.Host], r.Host)
		r.Canary = nil
		if r.TLS != api.RouteTLSOff {
			r.TLS = ""
		}
	}
}

// hostName matches whole names. It needs a dot, because "localhost" in a setting rarely means the route.
var hostName = regexp.MustCompile(`[a-zA-Z0-9-]+(\.[a-zA-Z0-9-]+)+`)

// replaceHosts makes the tasks expect, and link to, the preview's hosts. It warns about those of other jobs.
func (a *adapter) replaceHosts(jobs []*api.Job) {
	foreign := map[string]bool{}
	for r := range a.snapshot.Routes() {
		foreign[r.Host] = !api.IsPreview(api.NamespaceOf(r.Job))
	}
	for _, j := range jobs {
		for _, t := range j.Tasks {
			replace := func(found string) string {
				host := strings.ToLower(found)
				if foreign[host] && a.hosts[host] == "" {
					foreign[host] = false
					a.Warnings = append(a.Warnings, wording.JobWarning(j.Name,
						fmt.Sprintf("task %q refers to %s, which is not part of the preview", t.Name, host),
						"Preview both files as one directory, or give the setting another value."))
				}
				return cmp.Or(a.hosts[host], found)
			}
			editSettings(t, func(text string) string { return hostName.ReplaceAllStringFunc(text, replace) })
		}
	}
}

// editSettings applies edit to the texts that a task's programs, checks and visitors see.
func editSettings(t *api.Task, edit func(string) string) {
	lists := [][]string{t.Args}
	tables := []map[string]string{t.Meta}
	editConfig(t.Config, edit)
	for _, n := range t.Networks {
		lists = append(lists, n.Aliases)
	}
	for _, in := range t.AllInputs() {
		tables = append(tables, in.Env, in.SensitiveValues)
		for i := range in.Templates {
			in.Templates[i].Data = edit(in.Templates[i].Data)
		}
	}
	for _, p := range t.Parts {
		lists = append(lists, p.Args)
		editConfig(p.Config, edit)
	}
	if t.Release != nil {
		lists = append(lists, t.Release.Args)
	}
	for i, c := range t.Checks {
		t.Checks[i].Path = edit(c.Path)
		t.Checks[i].Body = edit(c.Body)
		lists = append(lists, c.Command)
		tables = append(tables, c.Headers)
	}
	for i, r := range t.Routes {
		t.Routes[i].Redirect = edit(r.Redirect)
		tables = append(tables, r.Headers, r.RequestHeaders)
	}
	for _, list := range lists {
		for i := range list {
			list[i] = edit(list[i])
		}
	}
	for _, table := range tables {
		for _, key := range slices.Sorted(maps.Keys(table)) {
			table[key] = edit(table[key])
		}
	}
}

// editConfig applies edit to the driver's options that hold a command line, or say where a host leads.
func editConfig(config map[string]any, edit func(string) string) {
	for _, option := range []string{"entrypoint", "extra_hosts"} {
		if list, ok := api.OptionStrings(config[option]); ok {
			edited := make([]any, len(list))
			for i, text := range list {
				edited[i] = edit(text)
			}
			config[option] = edited
		}
	}
}

func setURLs(jobs []*api.Job) {
	var tasks []*api.Task
	for _, j := range jobs {
		tasks = append(tasks, j.Tasks...)
	}
	first := firstURL(tasks...)
	for _, t := range tasks {
		if _, set := t.Env[urlVariable]; first == "" || set {
			continue
		}
		if t.Env == nil {
			t.Env = map[string]string{}
		}
		t.Env[urlVariable] = cmp.Or(firstURL(t), first)
	}
}

func firstURL(tasks ...*api.Task) string {
	for _, t := range tasks {
		for _, r := range t.Routes {
			if r.Redirect != "" {
				continue
			}
			if r.TLS == api.RouteTLSOff || strings.HasSuffix(r.Host, ".localhost") {
				return "http://" + r.Host
			}
			return "https://" + r.Host
		}
	}
	return ""
}
