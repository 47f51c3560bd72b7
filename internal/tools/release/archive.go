package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"strings"
	"time"
)

// entry is a file in an archive. A name that ends with a slash is a directory.
type entry struct {
	name    string
	mode    int64
	owner   int // user and group ID
	content []byte
}

// writeArchive writes an archive that contains the binary and its notices, in the platform's standard format.
func (b build) writeArchive(p platform, program, notices []byte) error {
	binary := entry{name: p.program(), mode: 0o755, content: program}
	pack, extension := tarGzip, "tar.gz"
	if p.os == "windows" {
		pack, extension = zipped, "zip"
	}
	archive, err := pack(b.date, binary, entry{name: noticesFile, mode: 0o644, content: notices})
	if err != nil {
		return err
	}
	return b.write(b.fileName("cube", p, extension), archive)
}

func tarred(modified time.Time, entries ...entry) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		header := tar.Header{Typeflag: tar.TypeReg, Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner,
			Size: int64(len(e.content)), ModTime: modified}
		if strings.HasSuffix(e.name, "/") {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

func tarGzip(modified time.Time, entries ...entry) ([]byte, error) {
	archive, err := tarred(modified, entries...)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err = w.Write(archive)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

func zipped(modified time.Time, entries ...entry) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, e := range entries {
		header := zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: modified}
		header.SetMode(fs.FileMode(e.mode))
		file, err := w.CreateHeader(&header)
		if err != nil {
			return nil, err
		}
		if _, err := file.Write(e.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
