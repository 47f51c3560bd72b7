package server

import (
	"fmt"
	"slices"

	"cube/api"
)

// architectureAttribute is the node attribute that must match an image's architecture.
const architectureAttribute = "attr.cpu.arch"

// requireArchitecture adds a constraint for the architecture. It fails if the cluster has nodes, but none that match.
func (p imagePinner) requireArchitecture(t *api.Task, architecture string) error {
	other := ""
	for n := range p.snapshot.Nodes() {
		if other, _ = n.Attribute(architectureAttribute); other == architecture {
			break
		}
	}
	if other != "" && other != architecture {
		return fmt.Errorf(`the image is for %.20s, but no node has that architecture: use build { platform = `+
			`"linux/%s" } or 'docker build --platform linux/%[2]s'`, architecture, other)
	}
	c := api.Constraint{Attribute: architectureAttribute, Operator: api.OpEqual, Value: architecture}
	if !slices.Contains(t.Constraints, c) {
		t.Constraints = append(t.Constraints, c)
	}
	return nil
}
