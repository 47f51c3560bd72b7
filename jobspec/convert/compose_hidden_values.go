package convert

import (
	"strconv"
	"strings"
)

// HiddenValues keeps the values of a project's variables out of the task file, which everybody who may see the job can
// read. While the project is loaded, a marker stands for each value. Each marker later becomes a variable.
type HiddenValues struct {
	list  []HiddenValue
	index map[HiddenValue]int
}

// HiddenValue is the value of a variable.
type HiddenValue struct {
	Name, Value string
	File        string // the absolute path of the env file that sets it, or that would
	Unset       bool
	Literal     bool // the Compose file has the value itself, which an env file repeats

	// For a reference such as ${NAME:-word}, Result is what it stands for now. Word has markers.
	Operator, Word, Result string
}

func (v HiddenValue) text() string {
	if v.Operator == "" {
		return v.Value
	}
	return v.Result
}

// CommandLine starts the only word of a command that the task file must split itself.
const CommandLine = "\uFDD1"

// markerEnd encloses an index in the list. It is not a valid character, and no separator in any of Compose's formats.
const markerEnd = "\uFDD0"

// Hide returns the marker for a value. An empty value stays empty, so that a default such as ${NAME:-x} still applies.
func (h *HiddenValues) Hide(v HiddenValue) string {
	if v.Value == "" {
		return ""
	}
	return h.Refer(v)
}

// Refer is like Hide, but also returns a marker for an empty value.
func (h *HiddenValues) Refer(v HiddenValue) string {
	i, known := h.index[v]
	if !known {
		if h.index == nil {
			h.index = map[HiddenValue]int{}
		}
		i = len(h.list)
		h.index[v] = i
		h.list = append(h.list, v)
	}
	return markerEnd + strconv.Itoa(i) + markerEnd
}

// Reveal replaces the markers in s with their values.
func (h *HiddenValues) Reveal(s string) string {
	var out strings.Builder
	for _, p := range h.split(s, func(i int) part { return part{literal: h.list[i].text()} }) {
		out.WriteString(p.literal)
	}
	return out.String()
}

// markers returns the indexes of the markers in s, and of those in their words.
func (h *HiddenValues) markers(s string) (indexes []int) {
	h.split(s, func(i int) part {
		indexes = append(append(indexes, i), h.markers(h.list[i].Word)...)
		return part{}
	})
	return indexes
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
