package cli

import (
	"strings"
	"testing"
)

func TestPrintItem(t *testing.T) {
	const text = "The node can't start. Run 'systemctl restart cube', or this: docker rm -f web"
	for columns, want := range map[int]string{
		0:  "- " + text + "\n",
		28: "- The node can't start. Run\n  'systemctl restart cube',\n  or this: docker rm -f web\n",
		12: "- The node\n  can't\n  start. Run\n  'systemctl restart cube',\n  or\n  this: docker rm -f web\n",
	} {
		var out strings.Builder
		s := &Session{Meta: &Meta{Stdout: &out, Size: func() (int, int, bool) { return columns, 24, columns > 0 }}}
		s.PrintItem("- ", text)
		if out.String() != want {
			t.Errorf("on %d columns:\n%s\nwant:\n%s", columns, &out, want)
		}
	}
}
