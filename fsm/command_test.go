package fsm

import (
	"fmt"
	"slices"
	"testing"
)

func TestEveryCommandIsListedOnce(t *testing.T) {
	var declared, listed []string
	code := &sourceCode{t: t, loaded: map[string]bool{}}
	code.load("fsm")
	for _, d := range code.declarations {
		if d.method == ".apply" && d.name != "fsm.state" && slices.Contains(d.uses, "fsm.Result") {
			declared = append(declared, "*"+d.name)
		}
	}
	names := map[string]bool{}
	for _, c := range knownCommands() {
		listed = append(listed, fmt.Sprintf("%T", c.newBody()))
		names[c.name] = true
	}
	for _, body := range declared {
		if !slices.Contains(listed, body) {
			t.Fatalf("%s is missing from commandTypes", body)
		}
	}
	equal(t, "rows in commandTypes", len(listed), len(declared))
	equal(t, "distinct names", len(names), len(listed))
}

// knownCommands returns commandTypes without the unused numbers.
func knownCommands() []commandType {
	return slices.DeleteFunc(slices.Clone(commandTypes[:]), func(c commandType) bool { return c.newBody == nil })
}
