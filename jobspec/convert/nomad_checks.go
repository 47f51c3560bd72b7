package convert

import (
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// readServices converts the checks defined in the task's services, including group services that belong to this task.
func (t *nomadTask) readServices() {
	taken := nameSet{}
	for _, b := range t.blocks("service") {
		t.readService(b, taken)
	}
	if t.group.reader == nil {
		return
	}
	t.group.services = slices.DeleteFunc(t.group.services, func(b *hclsyntax.Block) bool {
		task, _ := plainAttribute(b, "task")
		port, _ := plainAttribute(b, "port")
		if t.ownsGroupService(task, port) {
			t.readService(b, taken)
			return true
		}
		return false
	})
}

// ownsGroupService reports whether a group's service with the given task and port attributes belongs to this task.
func (t *nomadTask) ownsGroupService(task, port string) bool {
	if t.group.singleTask || task == t.out.label {
		return true
	}
	if port == "" {
		return false
	}
	isNumber := strings.Trim(port, "0123456789") == ""
	if isNumber && task == "" {
		return true
	}
	return t.port(port) != nil
}

// reportRoutingTags reports the tags with which a service asks a proxy for traffic.
func reportRoutingTags(r *reader) {
	a := r.attr("tags")
	if a == nil {
		return
	}
	line, what := a.NameRange.Start.Line, r.path+".tags"
	tags, constant := plainTexts(a.Expr)
	has := func(prefix string) bool {
		return slices.ContainsFunc(tags, func(tag string) bool {
			return strings.HasPrefix(strings.ToLower(tag), prefix)
		})
	}
	switch {
	case has("traefik."):
		r.drop(line, what, "Traefik tags are not supported", "add a route block with the same restrictions")
	case has("urlprefix-"):
		r.drop(line, what, "Fabio tags are not supported", "add a route block")
	case !constant:
		r.drop(line, what, "services have no tags", "if these configure a proxy, add a route block")
	}
}

func (t *nomadTask) readService(b *hclsyntax.Block, taken nameSet) {
	r := t.open(b, t.path+".service")
	name, ok := plainAttribute(b, "name")
	if !ok {
		name = t.group.name
	}
	port, _ := r.constant("port")
	port = t.portOf(port, r.line)
	reportRoutingTags(r)
	restarts := r.blocks("check_restart")
	for _, c := range r.blocks("check") {
		own := t.open(c, r.path+".check")
		if check := t.readCheck(own, name, port, taken); check != nil {
			if len(own.blocks("check_restart")) == 0 { // The check inherits check_restart from its service.
				own = &reader{nomad: t.nomad, body: &hclsyntax.Body{Blocks: restarts}, path: r.path, line: r.line}
			}
			own.each("check_restart", func(c *reader) {
				c.copy(check, "limit=restart_after grace=start_period -ignore_warnings")
			})
		}
	}
	r.skip(strings.Fields(`name provider task meta canary_tags canary_meta address_mode enable_tag_override on_update
		cluster tagged_addresses weights`)...)
	r.warn(r.line, r.path, "Cube names services after their tasks",
		"see 'cube service' for the names that other tasks can use")
	r.reportUnused()
}

// readCheck converts a check, except for its restart settings. It returns nil if the check is not supported.
func (t *nomadTask) readCheck(r *reader, service, port string, taken nameSet) *node {
	defer r.reportUnused()
	r.skip(strings.Fields(`protocol initial_status address_mode expose on_update failures_before_warning notes task name
		check_restart`)...)
	kind, _ := r.constant("type")
	name, ok := r.constant("name")
	if !ok {
		name = service + "-" + kind
	}
	if p, ok := r.constant("port"); ok {
		port = t.portOf(p, r.line)
	}
	check := (&node{}).block("check", taken.unique(dnsLabel(name, "check")), r.line).named(r.path)
	switch kind {
	case "http", "tcp", "grpc":
		checkType := kind
		if protocol, _ := r.constant("protocol"); protocol == "https" && kind == "http" {
			checkType = protocol
			r.skip("tls_skip_verify")
		}
		check.attr("type", quote(checkType), r.line)
		if port != "" {
			check.attr("port", quote(portName(port)), r.line)
		}
	case "script":
		check.attr("type", `"exec"`, r.line)
		t.readScript(r, check)
	default:
		r.drop(r.line, r.path, "unknown type "+short(kind), "")
		return nil
	}
	r.attr("path")
	if kind == "http" {
		if path := r.copyAs("path", check, "path"); path != nil && strings.HasPrefix(path.value, `"`) {
			path.value = `"/` + strings.TrimPrefix(path.value[1:], "/")
		}
	}
	r.copy(check, "method body interval timeout success_before_passing failures_before_critical")
	check.pairs("headers", r.headers(), r.line)
	t.out.children = append(t.out.children, check)
	return check
}

func (t *nomadTask) readScript(r *reader, check *node) {
	if a := r.attr("command"); a != nil {
		if v, ok := r.expression(a.Expr, r.path+".command"); ok {
			check.item("command", v, r.line)
		}
	}
	if a := r.attr("args"); a != nil {
		if tuple, ok := a.Expr.(*hclsyntax.TupleConsExpr); ok {
			for _, item := range tuple.Exprs {
				if v, ok := r.expression(item, r.path+".args"); ok {
					check.item("command", v, r.line)
				}
			}
		}
	}
}

// headers reads the check's headers. Nomad allows a header to have multiple values; these are joined into a single
// string.
func (r *reader) headers() (out []pair) {
	add := func(name string, x hclsyntax.Expression) {
		if values, ok := plainTexts(x); ok && len(values) > 0 {
			out = append(out, pair{name, quote(strings.Join(values, ", ")), x.Range().Start.Line})
		}
	}
	for _, b := range r.blocks("header") {
		for _, a := range sortedAttributes(b.Body) {
			add(a.Name, a.Expr)
		}
	}
	if a := r.attr("header"); a != nil {
		if object, ok := a.Expr.(*hclsyntax.ObjectConsExpr); ok {
			for _, item := range object.Items {
				if name, ok := keyText(item.KeyExpr); ok {
					add(name, item.ValueExpr)
				}
			}
		}
	}
	return out
}
