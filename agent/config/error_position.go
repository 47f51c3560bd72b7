package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// Validation runs on Go values, which have no source positions. To find the line that causes an error, we remove one
// block or key at a time and validate again. This also works for errors that involve several keys or files.

// maxPositionAttempts bounds the time spent on an error in a very large configuration.
const maxPositionAttempts = 500

// source is a parsed configuration file.
type source struct {
	path string
	body *hclsyntax.Body
}

// completeWithPosition calls complete. If a configuration file causes an error, it adds the file name and line number.
func (c *Config) completeWithPosition(complete func(*Config) error) error {
	base := Config{Dev: c.Dev, Network: c.Network, Server: Server{Enabled: c.Server.Enabled},
		Client: Client{Enabled: c.Client.Enabled}}
	err := complete(c)
	if err == nil {
		return nil
	}
	search := positionSearch{message: err.Error(), check: func() error {
		trial := base
		for _, s := range c.sources {
			if err := trial.mergeSource(s); err != nil {
				return errIncomplete
			}
		}
		return complete(&trial)
	}}
	if again := search.check(); again == nil || again.Error() != search.message {
		return err // The error was caused by a flag.
	}
	for _, s := range slices.Backward(c.sources) {
		if line := search.line(s.body); line > 0 {
			return fmt.Errorf("%s:%d: %w", s.path, line, err)
		}
	}
	return err
}

// mergeWithPosition is like mergeSource, but adds a line number to errors about invalid values.
func (c *Config) mergeWithPosition(s source) error {
	before := *c
	err := c.mergeSource(s)
	_, hasPosition := errors.AsType[syntaxError](err)
	if err == nil || hasPosition {
		return err
	}
	search := positionSearch{message: err.Error(), check: func() error {
		trial := before
		err := trial.mergeSource(s)
		if _, incomplete := errors.AsType[syntaxError](err); incomplete {
			return errIncomplete
		}
		return err
	}}
	if line := search.line(s.body); line > 0 {
		// Errors start with the source's path. So merge again, with the line number as part of the path.
		withLine := source{path: fmt.Sprintf("%s:%d", s.path, line), body: s.body}
		located := before.mergeSource(withLine)
		if located != nil {
			return located
		}
	}
	return err
}

// errIncomplete means that the search removed a required key, so the attempt is inconclusive.
const errIncomplete = syntaxError("a required key is missing")

// positionSearch finds the part of a file that causes an error.
type positionSearch struct {
	message  string       // the text of the error
	check    func() error // checks the files in their current state
	attempts int
}

// line returns the line number of the key that causes the error, falling back to the innermost block that causes it. It
// returns 0 if neither is found.
func (p *positionSearch) line(body *hclsyntax.Body) int {
	blocks := body.Blocks
	for i, block := range slices.Backward(blocks) { // If two blocks conflict, report the second one.
		body.Blocks = slices.Delete(slices.Clone(blocks), i, i+1)
		responsible, _ := p.try()
		body.Blocks = blocks
		if responsible {
			return max(p.line(block.Body), block.TypeRange.Start.Line)
		}
	}
	line := 0
	for _, name := range slices.Sorted(maps.Keys(body.Attributes)) {
		attribute := body.Attributes[name]
		delete(body.Attributes, name)
		responsible, valid := p.try()
		body.Attributes[name] = attribute
		if valid {
			return attribute.SrcRange.Start.Line
		}
		if responsible { // The file has another error, or removing the key introduced one.
			line = attribute.SrcRange.Start.Line
		}
	}
	return line
}

// try reports whether the original error is gone, and whether the configuration is now valid.
func (p *positionSearch) try() (gone, valid bool) {
	p.attempts++
	if p.attempts > maxPositionAttempts {
		return false, false
	}
	err := p.check()
	if err == nil {
		return true, true
	}
	return !errors.Is(err, errIncomplete) && err.Error() != p.message, false
}

// syntaxError is an error from the HCL library. Its text includes the position.
type syntaxError string

func (e syntaxError) Error() string { return string(e) }

func newSyntaxError(path string, d *hcl.Diagnostic) error {
	if d.Subject != nil {
		path = fmt.Sprintf("%s:%d:%d", path, d.Subject.Start.Line, d.Subject.Start.Column)
	}
	return syntaxError(fmt.Sprintf("%s: %s: %s", path, d.Summary, d.Detail) + unknownKeyHints[d.Detail])
}

const rebalanceHint = " To move instances to better nodes, run 'cube rebalance' at a time that suits you."

// unknownKeyHints says what to use instead of a key. HCL only names the key in the text of its error.
var unknownKeyHints = map[string]string{
	`Blocks of type "rebalance" are not expected here.`:     rebalanceHint,
	`An argument named "quiet_hours" is not expected here.`: rebalanceHint,
}
