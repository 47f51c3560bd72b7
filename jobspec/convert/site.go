package convert

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// declareHost defines local.host, which differs in each namespace so that one file serves staging and production.
func (c *conversion) declareHost(name string) {
	locals := &node{key: "locals", isBlock: true, keepOrder: true, origin: 1}
	locals.attr("domain", quote(api.PublicIPHost), 1).
		note("The site is at an edge node's IP address. For HTTPS, put your domain here, and point it at that address.")
	locals.attr("parent", `local.domain == "public-ip" ? `+quote(name+".localhost")+` : local.domain`, 1).
		note("'cube run -namespace staging' runs a separate copy at staging.DOMAIN. An IP address has no subdomains.")
	locals.attr("host", `namespace() == "default" ? local.domain : "${namespace()}.${local.parent}"`, 1)
	c.draft.children = slices.Insert(c.draft.children, 0, locals)
}

// allowedHost is local.host as an entry of ALLOWED_HOSTS. The file can't know the edges' addresses, but edges only pass
// the route's own requests on.
const allowedHost = `${local.host == "public-ip" ? "*" : local.host}`

// allowHost adds host, which is the inside of an HCL string, to Django's ALLOWED_HOSTS. Django would otherwise answer
// every request with 400. dir has the task's code, if any, and fileEnv has the values in its env files.
func (c *conversion) allowHost(task *node, host, dir string, fileEnv map[string]string) {
	values := map[string]string{} // expressions by name
	file, line, setting := c.djangoHosts(dir)
	if m := regexp.MustCompile(`["']([A-Z_]*HOSTS)["']`).FindStringSubmatch(setting); m != nil {
		values[m[1]] = quote(cmp.Or(fileEnv[m[1]], "localhost"))
	} else if setting != "" && !strings.Contains(setting, "*") {
		c.findings = append(c.findings, Finding{File: printable(file), Line: line, What: "ALLOWED_HOSTS",
			Why: "Django answers other hosts with 400", Instead: `if that happens, add "*" until you have a domain`})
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
		splitsAtSpaces := regexp.MustCompile(`split\((" "|' ')?\)`).MatchString(setting)
		spaceSeparated := quoted && strings.Contains(old, " ") && !strings.Contains(old, ",")
		if splitsAtSpaces || spaceSeparated {
			separator = " "
		}
		if !quoted {
			old = "${" + old + `}"`
		}
		if !env.isBlock || !hclsyntax.ValidIdentifier(name) {
			continue
		}
		allowsAll := old == `*"`
		inBrackets := old[0] == '['
		if !allowsAll && !inBrackets {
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
