package convert

import (
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// runtimeName returns the name of a Nomad runtime variable, such as node.unique.name, meta.rack or NOMAD_PORT_http.
func runtimeName(t hcl.Traversal) (string, bool) {
	root := t.RootName()
	if !slices.Contains([]string{"node", "attr", "meta", "env", "device"}, root) && !strings.HasPrefix(root, "NOMAD_") {
		return "", false
	}
	parts := []string{root}
	for _, step := range t[1:] {
		switch step := step.(type) {
		case hcl.TraverseAttr:
			parts = append(parts, step.Name)
		case hcl.TraverseIndex:
			if step.Key.Type() != cty.String {
				return "", false
			}
			parts = append(parts, step.Key.AsString())
		}
	}
	return strings.Join(parts, "."), true
}

// runtime converts a runtime variable. Variables with no Cube equivalent are reported and kept as literal text.
func (n *nomad) runtime(x hclsyntax.Expression, name, what string) text {
	if cube, ok := n.cubeName(name); ok {
		return text{{expression: cube, needsQuotes: true}}
	}
	if name == "NOMAD_TASK_DIR" && n.hasArtifacts {
		return literal("/local")
	}
	why, advice := "${"+short(name)+"} is not supported and is kept as literal text", ""
	switch {
	case strings.HasSuffix(name, "_DIR"):
		advice = "use an explicit container path"
	case strings.HasPrefix(name, "NOMAD_META_"):
		advice = "use a literal value"
	}
	n.warn(x.Range().Start.Line, what, why, advice)
	return literal("${" + name + "}")
}

// cubeName returns the Cube equivalent of a Nomad runtime variable.
func (n *nomad) cubeName(name string) (string, bool) {
	for _, prefix := range []string{"PORT_", "HOST_PORT_", "IP_", "ADDR_"} {
		if label, ok := strings.CutPrefix(name, "NOMAD_"+prefix); ok && label != "" {
			return "CUBE_" + prefix + strings.ReplaceAll(portName(label), "-", "_"), true
		}
	}
	same := map[string]string{
		"NOMAD_ALLOC_ID":     "CUBE_ALLOC_ID",
		"NOMAD_ALLOC_INDEX":  "CUBE_ALLOC_INDEX",
		"NOMAD_ALLOC_NAME":   "CUBE_ALLOC_NAME",
		"NOMAD_JOB_ID":       "CUBE_JOB_NAME",
		"NOMAD_JOB_NAME":     "CUBE_JOB_NAME",
		"NOMAD_TASK_NAME":    "CUBE_TASK_NAME",
		"NOMAD_GROUP_NAME":   "CUBE_TASK_NAME",
		"NOMAD_NAMESPACE":    "CUBE_NAMESPACE",
		"NOMAD_DC":           "CUBE_DATACENTER",
		"NOMAD_MEMORY_LIMIT": "CUBE_MEMORY",
	}
	if cube, ok := same[name]; ok {
		return cube, true
	}
	if attribute, ok := nodeAttribute(name); ok {
		return attribute, true
	}
	return n.metaName(name)
}

// metaName converts a NOMAD_META_ variable in a parameterized job. Nomad also accepts the key in uppercase.
func (n *nomad) metaName(name string) (string, bool) {
	key, ok := strings.CutPrefix(name, "NOMAD_META_")
	i := slices.IndexFunc(n.meta, func(meta string) bool { return meta == key || strings.ToUpper(meta) == key })
	if !ok || i < 0 {
		return "", false
	}
	return "CUBE_META_" + n.meta[i], true
}

// nodeAttribute returns Cube's name for a Nomad node attribute.
func nodeAttribute(name string) (string, bool) {
	same := map[string]string{
		"node.unique.name":               "node.name",
		"node.unique.id":                 "node.id",
		"node.datacenter":                "node.datacenter",
		"attr.unique.hostname":           "node.name",
		"attr.unique.network.ip-address": "node.address",
		"attr.cpu.arch":                  "attr.cpu.arch",
		"attr.cpu.numcores":              "attr.cpu.cores",
		"attr.cpu.modelname":             "attr.cpu.model",
		"attr.kernel.name":               "attr.kernel.name",
		"attr.kernel.version":            "attr.kernel.version",
		"attr.os.name":                   "attr.os.name",
		"attr.os.version":                "attr.os.version",
		"attr.driver.docker":             "attr.driver.docker",
		"attr.driver.docker.version":     "attr.driver.docker.version",
		"attr.driver.raw_exec":           "attr.driver.raw_exec",
	}
	if attribute, ok := same[name]; ok {
		return attribute, true
	}
	if strings.HasPrefix(name, "meta.") {
		return name, true
	}
	return "", false
}
