package convert

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// declareHost defines local.host, which differs in each namespace so that one file serves staging and production.
func (c *conversion) declareHost(name string) {
	locals := &node{key: "locals", isBlock: true, keepOrder: true, origin: 1}
	locals.attr("domain", quote(name+".localhost"), 1).
		note("To go live, put your own domain here, and point it at an edge node.")
	locals.attr("host", `namespace() == "default" ? local.domain : "${namespace()}.${local.domain}"`, 1).
		note("'cube run -namespace staging' runs a separate copy at staging.DOMAIN.")
	c.draft.children = slices.Insert(c.draft.children, 0, locals)
}

// routeWebPorts replaces published web ports with routes, and makes those of databases private. A static port would
// rule out rolling updates and a second copy on the same node, and open a laptop's database to the network.
func (c *compose) routeWebPorts(job string) {
	if slices.ContainsFunc(c.services, func(s *service) bool { return s.task.find("route") != nil }) {
		return
	}
	hosts := map[*service]string{}
	// The project's own code gets the plain host name, rather than a tool such as a database browser.
	services := slices.Clone(c.services)
	slices.SortStableFunc(services, func(a, b *service) int { return b.siteRank() - a.siteRank() })
	for _, s := range services {
		for i := range s.ports {
			p := &s.ports[i]
			switch {
			case !p.public || p.udp:
				continue
			case p.to == s.defaultPort():
				c.warn(p.line, p.what, "port "+strconv.Itoa(p.to)+" stays private to the cluster",
					"to open it, set static and public = true")
			case hosts[s] == "" && s.servesHTTP(*p):
				hosts[s] = "${local.host}"
				if len(hosts) > 1 {
					hosts[s] = s.task.label + ".${local.host}"
				}
				route := s.task.block("route", "main", p.line)
				route.attr("host", `"`+hosts[s]+`"`, p.line)
				route.attr("port", strconv.Itoa(i), p.line)
			default:
				continue
			}
			*p = port{label: p.label, to: p.to, line: p.line, what: p.what}
		}
	}
	if len(hosts) == 0 {
		return
	}
	c.declareHost(job)
	for _, s := range c.services {
		dir := ""
		if build := s.body.get("build"); build != nil {
			dir = cmp.Or(build.text, build.get("context").scalar(), ".")
		}
		c.allowHost(s.task, cmp.Or(hosts[s], "${local.host}"), dir, s.fileEnv)
	}
}

// siteRank says how likely the service is the project's front page.
func (s *service) siteRank() int {
	switch {
	case slices.ContainsFunc(s.ports, func(p port) bool { return p.published == 80 }):
		return 2
	case s.builder() != nil:
		return 1
	}
	return 0
}

// servesHTTP guesses from the port's numbers. The only port of the project's own code counts unless it is well known.
func (s *service) servesHTTP(p port) bool {
	return portLabel("", p.to) == "http" || portLabel("", p.published) == "http" ||
		s.builder() != nil && len(s.ports) == 1 && strings.HasPrefix(portLabel("", p.to), "port-")
}

// allowHost adds host, which is the inside of an HCL string, to Django's ALLOWED_HOSTS. Django would otherwise answer
// every request with 400. dir has the task's code, if any, and fileEnv has the values in its env files.
func (c *conversion) allowHost(task *node, host, dir string, fileEnv map[string]string) {
	values := map[string]string{} // expressions by name
	file, line, setting := c.djangoHosts(dir)
	if m := regexp.MustCompile(`["']([A-Z_]*HOSTS)["']`).FindStringSubmatch(setting); m != nil {
		values[m[1]] = quote(cmp.Or(fileEnv[m[1]], "localhost"))
	} else if setting != "" && !strings.Contains(setting, "*") {
		c.findings = append(c.findings, Finding{File: printable(file), Line: line, What: "ALLOWED_HOSTS",
			Why: "Django answers other hosts with 400", Instead: `if that happens, add ".localhost" and your domain`})
	}
	for name, value := range fileEnv {
		if strings.HasSuffix(name, "ALLOWED_HOSTS") {
			values[name] = quote(value)
		}
	}
	env := cmp.Or(task.find("env"), &node{isBlock: true})
	for _, a := range env.children {
		if strings.HasSuffix(a.key, "ALLOWED_HOSTS") || values[a.key] != "" {
			values[a.key] = a.value
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		old, quoted := strings.CutPrefix(values[name], `"`)
		separator := ","
		if regexp.MustCompile(`split\((" "|' ')?\)`).MatchString(setting) ||
			quoted && strings.Contains(old, " ") && !strings.Contains(old, ",") {
			separator = " "
		}
		if !quoted {
			old = "${" + old + `}"`
		}
		if env.isBlock && old != `*"` && old[0] != '[' && hclsyntax.ValidIdentifier(name) {
			task.pairs("env", []pair{{name, `"` + host + separator + old, task.origin}}, task.origin)
		}
	}
}

// djangoHosts returns the position and text of ALLOWED_HOSTS in the Django project in dir, if there is one.
func (c *conversion) djangoHosts(dir string) (file string, line int, setting string) {
	if dir == "" {
		return "", 0, ""
	}
	manage, _ := c.readFile(path.Join(dir, "manage.py"))
	dockerfile, _ := c.readFile(path.Join(dir, "Dockerfile"))
	m := regexp.MustCompile(`DJANGO_SETTINGS_MODULE\W+([\w.]+)`).FindStringSubmatch(dockerfile + manage)
	if m == nil {
		return "", 0, ""
	}
	file = path.Join(dir, strings.ReplaceAll(m[1], ".", "/")+".py")
	text, _ := c.readFile(file)
	setting = regexp.MustCompile(`(?m)^ALLOWED_HOSTS\b.*(\n[ \t)\]].*)*`).FindString(text)
	before, _, _ := strings.Cut(text, setting)
	return file, strings.Count(before, "\n") + 1, setting
}
