package convert

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

func (t *nomadTask) readJava(c *reader) {
	config := t.out.ensure("config", c.line)
	c.copy(config, "jar_path=jar class jvm_options")
	for entry := range strings.SplitSeq(c.expressionText("class_path"), ":") {
		if entry != "" {
			config.item("class_path", `"`+entry+`"`, c.line).named(c.path + ".class_path")
		}
	}
}

func (t *nomadTask) readQEMU(c *reader) {
	config := t.out.ensure("config", c.line)
	c.copy(config, "image_path=disk -graceful_shutdown")
	if accelerator, _ := c.constant("accelerator"); accelerator != "kvm" { // Nomad emulates by default.
		config.attr("emulate", "true", c.line)
	}
	t.readPortMap(c)
	t.warn(c.line, c.path, "the guest gets virtio devices, and its disk is reset at each restart",
		"to keep the disk, add a volume and set config { volume = ... }")
}

// completeSandbox adds the settings that Cube requires for a Java or QEMU task, but Nomad doesn't. Without them, the
// whole task would be invalid.
func (t *nomadTask) completeSandbox() {
	switch t.driver {
	case api.DriverJava:
		if config := t.out.ensure("config", t.line); config.find("jar") != nil || config.find("class") == nil {
			t.requireArtifact("jar", "app.jar")
		}
	case api.DriverQEMU:
		t.requireArtifact("disk", "disk.qcow2")
		resources := t.out.ensure("resources", t.line)
		if mib, err := strconv.Atoi(resources.text("memory")); err == nil && mib < api.MinGuestMemory {
			memory := resources.attr("memory", strconv.Itoa(api.MinGuestMemory), t.line)
			t.annotate(memory, t.line, t.path+".resources.memory", "raised, because QEMU's own memory now counts", "")
		}
	}
}

// requireArtifact adds an artifact for an option that names a file on the node.
func (t *nomadTask) requireArtifact(option, fallback string) {
	config := t.out.ensure("config", t.line)
	file := config.text(option)
	first, _, _ := strings.Cut(file, "/")
	if slices.ContainsFunc(t.moved, func(m movedPath) bool { return m.name == first }) {
		return
	}
	if file == "" {
		file = fallback
	}
	out := t.out.block("artifact", t.artifactName(path.Base(file)), t.line)
	out.attr("source", quote("./"+out.label), t.line)
	config.attr(option, quote(out.label), t.line).notes = nil
	t.annotate(out, t.line, t.path+".config", "the "+option+" must be an artifact", "put it next to the task file")
}
