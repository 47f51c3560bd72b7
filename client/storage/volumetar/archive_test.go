package volumetar

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"testing"
)

func uploadOf(t *testing.T, entries ...tar.Header) []byte {
	var b bytes.Buffer
	compressor := gzip.NewWriter(&b)
	w := tar.NewWriter(compressor)
	for _, h := range append([]tar.Header{{Typeflag: tar.TypeDir, Name: "./"}}, entries...) {
		h.Uid, h.Gid = os.Getuid(), os.Getgid()
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
	}
	w.Close()
	compressor.Close()
	return b.Bytes()
}

func unpackUpload(t *testing.T, upload []byte) (dir string, err error) {
	a, err := OpenArchive(bytes.NewReader(upload))
	if err != nil {
		return "", err
	}
	dir = filepath.Join(t.TempDir(), "new")
	return dir, a.Unpack(dir)
}

func TestHostileUploads(t *testing.T) {
	outside := t.TempDir()
	link := tar.Header{Typeflag: tar.TypeSymlink, Name: "link", Linkname: outside}
	for name, entries := range map[string][]tar.Header{
		"parent":              {{Name: "../x"}},
		"absolute":            {{Name: outside + "/x"}},
		"file through a link": {link, {Name: "link/x"}},
		"pipe through a link": {link, {Typeflag: tar.TypeFifo, Name: "link/x"}},
		"directory on a link": {link, {Typeflag: tar.TypeDir, Name: "link"}},
		"hard link":           {{Typeflag: tar.TypeLink, Name: "x", Linkname: "/etc/passwd"}},
		"device":              {{Typeflag: tar.TypeBlock, Name: "x", Devmajor: 8}},
	} {
		_, err := unpackUpload(t, uploadOf(t, entries...))
		if escaped, _ := os.ReadDir(outside); err == nil || len(escaped) > 0 {
			t.Errorf("%s: got %v, and %v outside", name, err, escaped)
		}
	}
}

func TestUploadIsWholeAndGrantsNothing(t *testing.T) {
	upload := uploadOf(t, tar.Header{Name: "sh", Mode: 0o6755,
		PAXRecords: map[string]string{recordAttribute + "security.capability": "=invalid"}})
	dir, err := unpackUpload(t, upload)
	if info, _ := os.Stat(dir + "/sh"); err != nil || info.Mode() != 0o755 {
		t.Errorf("got %v, %v", info, err)
	}
	for n := range upload {
		if _, err := unpackUpload(t, upload[:n]); err == nil {
			t.Errorf("%d of %d bytes were enough", n, len(upload))
		}
	}
}
