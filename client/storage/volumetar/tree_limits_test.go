package volumetar

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestDeepTreesAreRefused(t *testing.T) {
	for _, name := range []string{strings.Repeat("d/", maxDepth+1), strings.Repeat(strings.Repeat("d", 250)+"/", 17)} {
		root, err := os.OpenRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		var stream bytes.Buffer
		p := packer{tar: tar.NewWriter(&stream)}
		if err := errors.Join(root.MkdirAll(name, 0o700), root.Close(), p.writeRecord(recordBytes, "0"),
			p.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name})); err != nil {
			t.Fatal(err)
		}
		_, sendErr := unpack(t, pack(t, root.Name()))
		_, receiveErr := unpack(t, stream.Bytes())
		for _, err := range []error{sendErr, receiveErr} {
			if err == nil || !strings.Contains(err.Error(), "nested too deeply") {
				t.Errorf("got %.200v", err)
			}
		}
	}
}
