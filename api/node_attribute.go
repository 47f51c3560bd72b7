package api

import (
	"fmt"
	"slices"
	"strings"
)

// Attribute looks up a node attribute for use in constraints and interpolation. Valid names are node.id, node.name,
// node.datacenter, node.address, attr.KEY and meta.KEY. ok is false if the node has no such attribute.
func (n *Node) Attribute(name string) (value string, ok bool) {
	root, key, _ := strings.Cut(name, ".")
	switch root {
	case "node":
		switch key {
		case "id":
			return n.ID, true
		case "name":
			return n.Name, true
		case "datacenter":
			return n.Datacenter, true
		case "address":
			return n.Address, true
		}
	case "attr":
		value, ok = n.Attributes[key]
	case "meta":
		value, ok = n.Meta[key]
	}
	return value, ok
}

// CheckAttribute validates the name of a node attribute.
func CheckAttribute(name string) error {
	root, key, dotted := strings.Cut(name, ".")
	if len(name) > maxKey || !printable(name) || dotted && key == "" {
		return fmt.Errorf("invalid attribute %.80q: use a name such as node.name, attr.KEY or meta.KEY", name)
	}
	switch {
	case !dotted && (name == "id" || name == "name" || name == "datacenter" || name == "address"):
		return fmt.Errorf("unknown attribute %q; did you mean node.%s?", name, name)
	case !dotted:
		return fmt.Errorf("unknown attribute %.80q; did you mean meta.%.80s?", name, name)
	case root == "attr" || root == "meta":
		return nil
	case root == "node" && slices.Contains([]string{"id", "name", "datacenter", "address"}, key):
		return nil
	case root == "device":
		return fmt.Errorf("%.80q is a device attribute, "+
			"which belongs in resources { device \"type\" { constraint { ... } } }", name)
	case root == "node":
		return fmt.Errorf("unknown attribute %.80q: must be one of node.id, node.name, node.datacenter, node.address",
			name)
	}
	return fmt.Errorf(`unknown attribute %.80q: must start with "node.", "attr." or "meta."`, name)
}
