package convert

import (
	"bytes"
	"slices"
	"strings"
)

// node is a block or attribute in the generated task file.
type node struct {
	key       string
	label     string // block label; may be empty
	value     string // attribute expression
	children  []*node
	notes     []string // comments to print above the node
	footer    []string // comments to print at the end of a block that has several children
	origin    int      // line in the source
	what      string   // path in the source
	from, to  int      // line range in the most recent output
	isBlock   bool
	compact   bool   // of the root: a block with one attribute gets one line
	keepOrder bool   // true if the keys are user-defined and must not be sorted
	original  string // value before toggleQuotes changed it
	rejected  string // validation error for the original value
}

// attr sets an attribute.
func (n *node) attr(key, value string, line int) *node {
	if have := n.find(key); have != nil {
		have.value = value
		have.origin = line
		return have
	}
	a := &node{key: key, value: value, origin: line}
	n.children = append(n.children, a)
	return a
}

// block adds a block.
func (n *node) block(kind, label string, line int) *node {
	b := &node{key: kind, label: label, origin: line, isBlock: true}
	n.children = append(n.children, b)
	return b
}

// ensure returns the child block of the given type, creating it if necessary.
func (n *node) ensure(kind string, line int) *node {
	if b := n.find(kind); b != nil {
		return b
	}
	return n.block(kind, "", line)
}

func (n *node) find(key string) *node {
	for _, c := range n.children {
		if c.key == key {
			return c
		}
	}
	return nil
}

// freeLabel returns wanted, with a number if a block of that kind already has the label.
func (n *node) freeLabel(kind, wanted string) string {
	taken := nameSet{}
	for _, c := range n.children {
		taken[c.label] = taken[c.label] || c.key == kind
	}
	return taken.unique(wanted)
}

// text returns the unquoted value of the named attribute, or "" if it is not set.
func (n *node) text(key string) string {
	if a := n.find(key); a != nil {
		return strings.Trim(a.value, `"`)
	}
	return ""
}

// item appends an expression to a list attribute.
func (n *node) item(key, value string, line int) *node {
	if have := n.find(key); have != nil {
		have.value = strings.TrimSuffix(have.value, "]") + ", " + value + "]"
		return have
	}
	return n.attr(key, "["+value+"]", line)
}

// named sets the source path that identifies the node in findings.
func (n *node) named(what string) *node {
	n.what = what
	return n
}

// note adds a comment above the node.
func (n *node) note(text string) {
	text = strings.Join(strings.Fields(text), " ")
	if !slices.Contains(n.notes, text) {
		n.notes = append(n.notes, text)
	}
}

// clone returns a deep copy of n. It is used for settings inherited by multiple tasks.
func (n *node) clone() *node {
	c := *n
	c.children = nil
	for _, child := range n.children {
		c.children = append(c.children, child.clone())
	}
	return &c
}

// remove deletes the given nodes, along with any blocks left empty as a result.
func (n *node) remove(removed map[*node]bool) {
	n.children = slices.DeleteFunc(n.children, func(c *node) bool {
		if removed[c] {
			return true
		}
		before := len(c.children)
		c.remove(removed)
		return before > 0 && len(c.children) == 0
	})
}

// dropEmpty deletes the blocks of the given types if they have no content.
func (n *node) dropEmpty(kinds ...string) {
	n.children = slices.DeleteFunc(n.children, func(c *node) bool {
		return c.isBlock && len(c.children) == 0 && slices.Contains(kinds, c.key)
	})
}

// nodesAtLine returns the nodes that span the given line in the most recent output, outermost first.
func (n *node) nodesAtLine(line int) []*node {
	for _, c := range n.children {
		if c.from <= line && line <= c.to {
			return append([]*node{c}, c.nodesAtLine(line)...)
		}
	}
	return nil
}

// title returns the name to use in findings for the last node in path. The name is the source path of the innermost
// node that has one, followed by the keys and labels of the nodes below that node.
func title(path []*node) string {
	var out string
	for _, n := range path {
		switch {
		case n.what != "":
			out = n.what
		case n.label != "":
			out += "." + n.key + "." + n.label
		default:
			out += "." + n.key
		}
	}
	return strings.TrimPrefix(out, ".")
}

// render generates the task file and records each node's line range.
func (n *node) render() []byte {
	w := &writer{line: 1, compact: n.compact}
	for _, note := range n.notes {
		w.comment(note)
	}
	for i, c := range n.children {
		if (i == 0 && len(n.notes) > 0) || (i > 0 && w.separates(c)) {
			w.put("\n")
		}
		c.write(w)
	}
	return w.Bytes()
}

type writer struct {
	bytes.Buffer
	line    int
	compact bool
}

// isOneLine reports whether a node is written on a single line, in a compact file.
func (w *writer) isOneLine(n *node) bool {
	if !w.compact || len(n.notes) > 0 || len(n.children) > 1 {
		return false
	}
	if len(n.children) == 1 {
		return !n.children[0].isBlock && w.isOneLine(n.children[0])
	}
	return !strings.Contains(n.value, "\n")
}

// separates reports whether an empty line goes before a node that is not the first. In a compact file, only jobs and
// tasks get one.
func (w *writer) separates(n *node) bool {
	if w.compact {
		return n.key == "job" || (n.key == "task" && n.isBlock)
	}
	return n.isBlock
}

func (w *writer) put(text string) {
	w.WriteString(text)
	w.line += strings.Count(text, "\n")
}

// comment writes a comment, wrapped at a readable width.
func (w *writer) comment(text string) {
	const width = 110
	line := "#"
	for word := range strings.FieldsSeq(printable(text)) {
		if len(line)+len(word) > width && line != "#" {
			w.put(line + "\n")
			line = "#"
		}
		line += " " + word
	}
	w.put(line + "\n")
}

func (n *node) write(w *writer) {
	for _, note := range n.notes {
		w.comment(note)
	}
	n.from = w.line
	defer func() { n.to = w.line - 1 }()
	if !n.isBlock {
		w.put(n.key + " = " + n.value + "\n")
		return
	}
	w.put(n.key)
	if n.label != "" {
		w.put(" " + quote(n.label))
	}
	if len(n.children) == 0 {
		w.put(" {}\n")
		return
	}
	if only := n.children[0]; w.isOneLine(n) {
		only.from, only.to = w.line, w.line
		w.put(" { " + only.key + " = " + only.value + " }\n")
		return
	}
	w.put(" {\n")
	for i, c := range n.ordered() {
		if i > 0 && w.separates(c) {
			w.put("\n")
		}
		c.write(w)
	}
	if len(n.footer) > 0 {
		w.put("\n")
	}
	for _, note := range n.footer {
		w.comment(note)
	}
	w.put("}\n")
}

// ordered returns the children in output order: attributes first, then blocks, each sorted by keyOrder.
func (n *node) ordered() []*node {
	usual := keyOrder()
	place := func(key string) int {
		if i := slices.Index(usual, key); i >= 0 {
			return i
		}
		return len(usual)
	}
	list := slices.Clone(n.children)
	slices.SortStableFunc(list, func(a, b *node) int {
		switch {
		case a.isBlock && !b.isBlock:
			return 1
		case !a.isBlock && b.isBlock:
			return -1
		case n.keepOrder:
			return 0
		}
		return place(a.key) - place(b.key)
	})
	return list
}

// keyOrder returns the conventional order of keys in a task file. Unlisted keys come last.
func keyOrder() []string {
	return strings.Fields(`
		type description default defaults together datacenters priority
		crons time_zone prohibit_overlap payload meta_required meta_optional file
		driver image pull count command context dockerfile target platform args aliases user work_dir env_file sensitive
		database max_run_duration shutdown_delay kill_signal kill_timeout
		host static to public port
		route path method headers body attempts interval timeout start_period success_before_passing
		failures_before_critical restart_after unlimited delay delay_function max_delay mode
		max_parallel order min_healthy_time healthy_deadline progress_deadline canary auto_promote auto_revert
		source destination access read_only
		attribute operator value weight cpu memory disk device
		build artifact env network resources volume ephemeral_disk dispatch_payload restart reschedule update migrate check
		depends_on constraint affinity spread config periodic parameterized meta task`)
}
