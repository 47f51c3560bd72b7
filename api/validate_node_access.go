package api

import (
	"cmp"
	"fmt"
	"iter"
)

// CheckNodeAccess returns a FieldError if the job needs a volume, driver or image that exists in the cluster but is not
// available to the job's namespace on any node. A missing resource is not an error, because it may be added later.
func (j *Job) CheckNodeAccess(nodes iter.Seq2[*Node, Resources]) error {
	for _, t := range j.Tasks {
		if err := t.checkNodeAccess(j.Namespace(), nodes); err != nil {
			return in(fmt.Sprintf("task %q", t.Name), err)
		}
	}
	return nil
}

func (t *Task) checkNodeAccess(namespace string, nodes iter.Seq2[*Node, Resources]) error {
	denied := func(has, allows func(*Node) bool) (found bool) {
		for n := range nodes {
			if has(n) && allows(n) {
				return false
			}
			found = found || has(n)
		}
		return found
	}
	hasDriver := func(n *Node) bool { _, ok := n.Drivers[t.Driver]; return ok }
	if denied(hasDriver, func(n *Node) bool { return n.Access.AllowsDriver(namespace, t.Driver) }) {
		return errorAt("driver", "namespace %s may not use driver %s: add the namespace to %[2]s in a node's "+
			"configuration", namespace, t.Driver)
	}
	for _, v := range t.Volumes {
		if denied(func(n *Node) bool { return n.Volume(v.Source) != nil },
			func(n *Node) bool { return n.Volume(v.Source).Namespaces.Allows(namespace) }) {
			return errorAt(fmt.Sprintf("volume %q", v.Name), "namespace %s may not use volume %q: allow it in the "+
				"node's configuration, or run 'cube volume create -namespace %[1]s <name>'", namespace, v.Source)
		}
	}
	checkImage := func(image string) error {
		if denied(hasDriver, func(n *Node) bool { return n.Access.AllowsImage(namespace, image) }) {
			return errorAt("image", "namespace %s may not use image %s: add the namespace to the registry block in a "+
				"node's configuration", namespace, image)
		}
		return nil
	}
	err := checkImage(t.Image)
	for i := range t.Parts {
		p := &t.Parts[i]
		err = cmp.Or(err, in(fmt.Sprintf("%s %q", p.Kind, p.Name), checkImage(p.ImageIn(t))))
	}
	return err
}
