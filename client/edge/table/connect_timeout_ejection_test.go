package table

import "testing"

func TestTheLastInstanceGetsMoreTime(t *testing.T) {
	s := &Service{}
	a, b := &Backend{service: s, usable: true}, &Backend{service: s, usable: true}
	s.backends = map[string][]*Backend{"": {a, b}}
	if a.Eject(); a.connectTimeout() != connectTimeout {
		t.Error("an attempt holds up the other instance")
	}
	if b.usable = false; a.connectTimeout() != lastResortTimeout {
		t.Error("the only instance is given up early")
	}
}
