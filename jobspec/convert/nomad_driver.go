package convert

import (
	"regexp"
	"strings"

	"cube/api"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// readDriver converts the driver. Tasks with an unsupported driver become Docker tasks with a placeholder image. It
// returns false if the task has no driver.
func (t *nomadTask) readDriver() bool {
	t.config = t.blocks("config")
	t.driver, _ = t.constant("driver")
	switch t.driver {
	case "docker":
	case "podman":
		t.warn(t.line, t.path+".driver", "converted to the docker driver", "")
		t.driver = "docker"
	case "raw_exec":
		t.out.attr("driver", `"raw_exec"`, t.line)
	case api.DriverExec, "exec2", api.DriverJava, api.DriverQEMU:
		t.driver = strings.TrimSuffix(t.driver, "2")
		t.out.attr("driver", quote(t.driver), t.line)
	case "":
		t.drop(t.line, t.path, "no driver is specified", "")
		return false
	default:
		image := t.out.attr("image", t.placeholder(), t.line)
		t.annotate(image, t.line, t.path+".driver", "unsupported driver "+short(t.driver),
			"build an image for the program and set its name here")
		t.driver = "docker"
		for _, b := range t.blocks("config") {
			t.drop(line(b), t.path+".config", "the driver is not supported", "")
		}
		t.config = nil
	}
	return true
}

// readConfig converts the driver config.
func (t *nomadTask) readConfig() {
	for _, b := range t.config {
		c := t.open(b, t.path+".config")
		switch t.driver {
		case "docker":
			t.readDocker(c)
		case api.DriverJava:
			t.readJava(c)
		case api.DriverQEMU:
			t.readQEMU(c)
		}
		c.copy(t.out, "command args work_dir")
		c.reportUnused()
	}
	if t.driver == "docker" && t.out.find("image") == nil {
		image := t.out.attr("image", t.placeholder(), t.line)
		t.annotate(image, t.line, t.path+".config.image", "no image is specified", setImageAdvice)
	}
}

func (t *nomadTask) placeholder() string { return placeholder(t.job.label, t.out.label) }

func (t *nomadTask) readDocker(c *reader) {
	if image := c.copyAs("image", t.out, "image"); image != nil {
		image.value = regexp.MustCompile(`^"(https?|docker)://`).ReplaceAllString(image.value, `"`)
	} else if c.attr("image") != nil { // copyAs has already recorded a finding
		t.out.attr("image", t.placeholder(), c.line).note(setImageAdvice)
	}
	c.skip("memory_swap") // see readSwap
	options := &node{isBlock: true}
	c.copy(options, "hostname init entrypoint force_pull cap_drop extra_hosts runtime readonly_rootfs=read_only")
	options.pairs("labels", c.pairs("labels"), c.line)
	if len(options.children) > 0 {
		config := t.out.ensure("config", c.line)
		config.children = append(config.children, options.children...)
	}
	t.readKernelSettings(c)
	if a := c.attr("ports"); a != nil {
		t.ports, _ = plainTexts(a.Expr)
	}
	t.readPortMap(c)
	if a := c.attr("network_mode"); a != nil {
		if mode, _ := plainText(a.Expr); mode != "bridge" {
			c.drop(a.NameRange.Start.Line, c.path+".network_mode", bridgeOnly, "")
		}
	}
	c.each("mount", t.readMount)
	c.each("mounts", t.readMount)
	c.each("logging", func(l *reader) {
		l.skip("type", "driver", "config")
		t.drop(l.line, l.path, "Cube stores logs on the node", "use config { log_max_size = ... }")
	})
	if a := c.attr("volumes"); a != nil {
		t.readBinds(c.path+".volumes", a.Expr)
	}
}

func (t *nomadTask) readPortMap(c *reader) {
	t.portMap = c.pairs("port_map")
	for _, p := range t.portMap {
		t.ports = append(t.ports, p.key)
	}
}

// readBinds records a finding for each bind mount in the driver config.
func (t *nomadTask) readBinds(what string, x hclsyntax.Expression) {
	items := []hclsyntax.Expression{x}
	if tuple, ok := x.(*hclsyntax.TupleConsExpr); ok {
		items = tuple.Exprs
	}
	for _, item := range items {
		m := shortMount(t.sourceText(item))
		advice := addMount
		// Relative paths refer to templates or artifacts.
		if !strings.HasPrefix(m.source, "/") && !strings.HasPrefix(m.source, "$") {
			advice = addFiles
			m.readOnly = true
		}
		t.notMounted(t.out, item.Range().Start.Line, what, m, advice)
	}
}

// readMount converts a tmpfs mount. Other mount types are not supported.
func (t *nomadTask) readMount(m *reader) {
	kind, _ := m.constant("type")
	m.skip("volume_options", "bind_options", "tmpfs_options")
	if kind == "tmpfs" {
		target, _ := m.constant("target")
		t.out.ensure("config", m.line).item("tmpfs", quote(target), m.line).named(m.path)
		return
	}
	bind := mount{source: m.text("source"), target: m.text("target"), readOnly: m.text("readonly") == "true"}
	t.notMounted(t.out, m.line, m.path, bind, addMount)
}

// readLogs converts the log file limits.
func (t *nomadTask) readLogs(r *reader) {
	if t.driver != "docker" {
		r.skip("max_files", "max_file_size", "disabled")
		r.drop(r.line, r.path, t.driver+" always keeps 5 files of 10 MiB", "")
		return
	}
	config := t.out.ensure("config", r.line)
	r.copy(config, "max_files=log_max_files")
	if size, ok := r.constant("max_file_size"); ok {
		config.attr("log_max_size", quote(size+"MiB"), r.line).named(r.path)
	}
}

// podmanSwap returns a podman task's memory_swap setting, the combined limit for memory and swap.
func podmanSwap(configs []*hclsyntax.Block) (total string, line int) {
	for _, b := range configs {
		if v, ok := plainAttribute(b, "memory_swap"); ok {
			return v, b.TypeRange.Start.Line
		}
	}
	return "", 0
}
