package convert

import (
	"regexp"
	"strconv"
	"strings"

	"cube/api/brief"
)

// variable is a variable block.
type variable struct {
	HiddenValue // of its first use
	label       string
	block       *node
	optional    bool // a use has a value for the case that it is empty
	required    bool // a use fails in that case
	hidden      bool // a use keeps it encrypted
}

// expression returns a text of the project in HCL. The values of its variables are sensitive.
func (c *compose) expression(s string) string { return c.template(s, false).String() }

// visibleExpression is like expression, for a key that the job shows.
func (c *compose) visibleExpression(s string) string { return c.template(s, true).String() }

func (c *compose) template(s string, visible bool) text {
	return c.project.Hidden.split(s, func(i int) part { return c.reference(i, visible) })
}

func (c *compose) expressionList(texts []string) string {
	var items []string
	for _, s := range texts {
		if line, unsplit := strings.CutPrefix(s, CommandLine); unsplit {
			return "shellwords(" + c.expression(line) + ")"
		}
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

// reference returns what a marker becomes. A task file can't tell an empty variable from one that is not set, so
// ${NAME-word} and ${NAME+word} only keep their present choice between the two.
func (c *compose) reference(index int, visible bool) part {
	h := c.project.Hidden.list[index]
	if h.Operator == "+" && h.Value == "" && !h.Unset {
		return part{literal: h.Result}
	}
	if h.Literal {
		return part{expression: "sensitive(" + quote(h.Value) + ")"}
	}
	v := c.declare(h)
	c.used[index] = true
	name := "var." + v.label
	value := name
	if visible {
		c.visible[v.Name] = true
	} else {
		v.hidden = true
		if c.visible[v.Name] && h.Value != "" {
			value = "sensitive(" + name + ")"
		}
	}
	switch {
	case h.Operator == ":-", h.Operator == "-" && h.Unset:
		v.optional = true
		value = name + ` != "" ? ` + value + " : " + c.template(h.Word, visible).String()
	case h.Operator == ":+", h.Operator == "+":
		v.optional = true
		value = name + ` != "" ? ` + c.template(h.Word, visible).String() + ` : ""`
	case strings.HasSuffix(h.Operator, "?"):
		v.required = !h.Unset // Otherwise, it is in a word that is not chosen.
	}
	return part{expression: value}
}

var notInName = regexp.MustCompile(`^\d|\W|^$`)

// declare returns the variable for a value. Several env files may give one name different values.
func (c *compose) declare(h HiddenValue) *variable {
	base := notInName.ReplaceAllString(h.Name, "_")
	label := base
	for n := 2; c.variables[label] != nil && c.variables[label].Value != h.Value; n++ {
		label = base + "_" + strconv.Itoa(n)
	}
	if c.variables[label] == nil {
		c.variables[label] = &variable{HiddenValue: h, label: label, block: c.draft.block("variable", label, 0)}
	}
	return c.variables[label]
}

// writeVariables fills in the variable blocks, once all their uses are known.
func (c *compose) writeVariables() {
	var withoutFile []string
	for _, label := range sortedKeys(c.variables) {
		v := c.variables[label]
		if !v.Unset {
			c.out.Variables[label] = v.Value
		}
		inFile := v.File != "" && label == v.Name
		if inFile {
			v.block.attr("env_file", c.localPath(v.File), 0)
			c.noteIfOutside(c.relative(v.File))
		}
		if visible := c.visible[v.Name]; visible == inFile { // Only a variable with env_file is sensitive by default.
			v.block.attr("sensitive", strconv.FormatBool(!visible), 0)
		}
		switch {
		case !inFile && v.Value != "":
			c.warnAt("", "variable "+label, "the task file cannot read its value from an env file",
				"set CUBE_VAR_"+label)
		case !v.required && (v.optional || v.Value == ""):
			v.block.attr("default", `""`, 0)
		}
		if !inFile && v.Value == "" {
			withoutFile = append(withoutFile, label)
		}
	}
	if len(withoutFile) > 0 {
		c.warnAt("", "variables "+brief.List(withoutFile, 10), "the task file reads them from no env file",
			`to set one, use -var or CUBE_VAR_NAME, or add env_file = ".env" to its block`)
	}
}

// warnAt records a finding at a key of the project.
func (c *compose) warnAt(key, what, why, advice string) {
	file, line := c.project.Position(key)
	c.out.Findings = append(c.out.Findings, Finding{file, line, printable(what), printable(why), advice})
}
