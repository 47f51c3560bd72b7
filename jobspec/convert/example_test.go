package convert

import (
	"bytes"
	"os"
	"testing"
)

// The WordPress example must be what the converter writes, without any edits.
func TestWordPressExample(t *testing.T) {
	const dir = "../../website/examples/wordpress/"
	source, err := os.ReadFile(dir + "compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	converted, err := Compose(source, Options{FileName: "compose.yaml"})
	if err != nil {
		t.Fatal(err)
	}
	if want, err := os.ReadFile(dir + "blog.hcl"); err != nil || !bytes.Equal(converted.HCL, want) {
		t.Errorf("convert compose.yaml to blog.hcl again (%v). The converter now writes:\n%s", err, converted.HCL)
	}
}
