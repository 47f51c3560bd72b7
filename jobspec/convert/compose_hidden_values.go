package convert

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// HiddenValues keeps the values of a project's variables out of the task file, which everybody who may see the job can
// read. While the project is loaded, a marker stands for each value. Each marker later becomes a sensitive variable.
type HiddenValues struct{ list []HiddenValue }

// HiddenValue is the value of a variable.
type HiddenValue struct {
	Name, Value string
	File        string // the absolute path of the env file that sets it, if any
}

// markerEnd encloses an index in the list. It is not a valid character, and no separator in any of Compose's formats.
const markerEnd = "\uFDD0"

// Hide returns the marker for a value. An empty value stays empty, so that a default such as ${NAME:-x} still applies.
func (h *HiddenValues) Hide(v HiddenValue) string {
	if v.Value == "" {
		return ""
	}
	i := slices.Index(h.list, v)
	if i < 0 {
		i = len(h.list)
		h.list = append(h.list, v)
	}
	return markerEnd + strconv.Itoa(i) + markerEnd
}

// Reveal replaces the markers in s with their values.
func (h *HiddenValues) Reveal(s string) string {
	var out strings.Builder
	for _, p := range h.split(s, func(i int) part { return part{literal: h.list[i].Value} }) {
		out.WriteString(p.literal)
	}
	return out.String()
}

func (h *HiddenValues) split(s string, marker func(index int) part) (out text) {
	for n, piece := range strings.Split(s, markerEnd) {
		i, err := strconv.Atoi(piece)
		isMarker := n%2 == 1 && err == nil
		inList := i >= 0 && i < len(h.list)
		if isMarker && inList {
			out = append(out, marker(i))
		} else if piece != "" {
			out = append(out, part{literal: piece})
		}
	}
	return out
}

// expression returns a text of the project in HCL.
func (c *compose) expression(s string) string {
	return c.project.Hidden.split(s, func(i int) part { return part{expression: "var." + c.variable(i)} }).String()
}

func (c *compose) expressionList(texts []string) string {
	var items []string
	for _, s := range texts {
		items = append(items, c.expression(s))
	}
	return list(items)
}

func (c *compose) expressionMap(texts map[string]string) (out []pair) {
	for _, key := range sortedKeys(texts) {
		out = append(out, pair{key: key, value: c.expression(texts[key])})
	}
	return out
}

// variable declares a hidden value at its first use, and returns its name.
func (c *compose) variable(index int) string {
	if name := c.variables[index]; name != "" {
		return name
	}
	v := c.project.Hidden.list[index]
	base := regexp.MustCompile(`^\d|\W|^$`).ReplaceAllString(v.Name, "_")
	name := base
	for n := 2; c.out.Variables[name] != "" && c.out.Variables[name] != v.Value; n++ {
		name = base + "_" + strconv.Itoa(n)
	}
	c.variables[index] = name
	if c.out.Variables[name] != "" {
		return name
	}
	c.out.Variables[name] = v.Value
	block := c.draft.block("variable", name, 0)
	if v.File != "" && name == v.Name {
		block.attr("env_file", c.localPath(v.File), 0)
		c.noteIfOutside(c.relative(v.File))
	} else {
		block.attr("sensitive", "true", 0)
		c.out.Unset = append(c.out.Unset, name)
	}
	return name
}
