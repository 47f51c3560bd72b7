package submit

import (
	"io"
	"strings"
	"testing"
)

func TestMaskingWriter(t *testing.T) {
	var out strings.Builder
	w := newMaskingWriter(&out, map[string]string{"a": "hunter2", "b": "1"})
	io.WriteString(w, "#1 RUN login hun")
	io.WriteString(w, "ter2\nhunter2")
	w.flush()
	if out.String() != "#1 RUN login <sensitive>\n<sensitive>" {
		t.Errorf("got %q", &out)
	}
}
