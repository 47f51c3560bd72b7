package command

import (
	"testing"

	"cube/api"
)

func TestInspect(t *testing.T) {
	c := &fixedHistory{}
	p := historyTerminal(t, c)
	const file = "task \"web\" {\r\n\timage = var.image\r\n}"
	c.history[0].Job.Source = &api.Source{HCL: file, Variables: map[string]string{"motto": "be kind"}}
	c.history[1].Job.Source = nil
	c.history[2].Job.Source.HCL = "# first\n"

	p.cube(0, "task", "inspect", "web")
	if got := p.stdout.String(); got != file {
		t.Errorf("got %q, want the unchanged file %q", got, file)
	}
	p.complains("-var 'motto=be kind'", "scaled after this file was submitted (web from 3 to 5)")

	p.cube(0, "task", "inspect", "-version", "good", "web")
	p.shows("# first")
	p.cube(1, "task", "inspect", "-version", "2", "web")
	p.complains("has no task file. Use -json")
	p.cube(0, "task", "inspect", "-version", "2", "-json", "web")
	p.shows(`"Image": "hello:2"`)
	p.cube(1, "task", "inspect", "-version", "9", "web")
	p.complains(`version "9" not found`)
}
