package table

import "testing"

func TestTheLastInstanceGetsMoreTime(t *testing.T) {
	s := &Service{}
	a, b := &Backend{service: s, usable: true}, &Backend{service: s, usable: true}
	s.backends = map[string][]*Backend{"": {a, b}}
	a.Eject()
	if a.connectTimeout() != connectTimeout {
		t.Error("an attempt holds up the other instance")
	}
	b.usable = false
	if a.connectTimeout() != lastResortTimeout {
		t.Error("the only instance is given up early")
	}
}
