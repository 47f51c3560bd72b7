//go:build integration && rclone && long

package e2e

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"cube/internal/lib/ociarchive/archivetest"
)

const storeMarker = "zebra-crossing"

// markedTask has the marker in its definition, its files, their names and its dump.
const markedTask = `task "app" {
  image        = "cube/postgres:1"
  args         = ["sh", "-c", "echo zebra-crossing >/files/zebra-crossing; exec sleep 3600"]
  env          = { LITERAL = "zebra-crossing", SECRET = secret("zebra-crossing") }
  kill_timeout = "1s"
  ephemeral_disk { destination = "/var/lib/postgresql" }
  volume "files" {
    destination = "/files"
    backup {}
  }
  volume "dump" {
    destination = "/dump"
    backup { command = ["echo", "zebra-crossing"] }
  }
  update { min_healthy_time = "0s" }
}`

// TestAttackSearchTheStore makes every kind of backup, and then reads the store like somebody who has stolen it.
func TestAttackSearchTheStore(t *testing.T) {
	if onMachineWithPostgres(t, "cube/postgres:1") {
		return
	}
	f := newBackupFleet(t, 1)
	f.configureStore()
	f.setSecret(0, storeMarker, storeMarker)
	code, out := pushArchive(t, f.servers[0].bind, func(w io.Writer) error {
		_, err := w.Write(archivetest.New(t, storeMarker).Archive(t, "marked:1"))
		return err
	})
	if code != 0 {
		t.Fatal(out)
	}
	f.does("run", "-detach", taskFile(t, "idle", "cube.internal/marked:1", "count = 0"))
	f.does("run", write(t, "marked.hcl", markedTask))
	f.backUp("files")
	f.backUp("dump")
	f.does("run", write(t, "ledger.hcl", ledgerTask))
	f.awaitContinuous()
	f.storedMoment(fmt.Sprintf("CREATE TABLE marked AS SELECT '%s' AS word", storeMarker))
	f.does("operator", "backup", "now")

	packs := f.stored("files", "data/*/*")
	f.must(os.WriteFile(packs[0], []byte{0}, 0o600))
	f.says(1, "damaged", "volume", "backup", "verify", "files")
	f.close() // Nothing changes during the search.

	objects := map[string]string{}
	readTree(objects, f.store.Dir)
	for _, kind := range []string{`/cube-.*\.state$`, `/cube-.*\.manifest$`, `/images/`, `/log/`, `/damaged$`,
		`/restic/default/files.*/index/`, `/restic/default/dump.*/data/`, `/manifests/.*\.manifest$`} {
		found := false
		for name := range objects {
			found = found || regexp.MustCompile(kind).MatchString(name)
		}
		if !found {
			t.Errorf("the store has no object that matches %s", kind)
		}
	}
	for name, content := range objects {
		if strings.Contains(name, storeMarker) || revealsMarker(content) {
			t.Errorf("%s reveals the marker", name)
		}
		// This finds what has no marker. restic describes each of its encrypted keys in JSON.
		if text := readableText(content); text != "" && filepath.Base(filepath.Dir(name)) != "keys" {
			t.Errorf("%s has readable text: %.100q", name, text)
		}
	}
}

// revealsMarker also looks into everything that begins like a gzip or zstd stream.
func revealsMarker(content string) bool {
	for i := range len(content) {
		var unpacked []byte // A stream that ends in garbage still gives its beginning.
		if strings.HasPrefix(content[i:], "\x1f\x8b\x08") {
			if r, err := gzip.NewReader(strings.NewReader(content[i:])); err == nil {
				unpacked, _ = io.ReadAll(r)
			}
		} else if strings.HasPrefix(content[i:], "\x28\xb5\x2f\xfd") {
			r, _ := zstd.NewReader(strings.NewReader(content[i:]))
			unpacked, _ = io.ReadAll(r)
			r.Close()
		}
		if len(unpacked) > 0 && revealsMarker(string(unpacked)) {
			return true
		}
	}
	return reveals(content, storeMarker)
}

// readableText returns 32 printable characters in a row. A gigabyte of ciphertext has those once in 60,000 tries.
func readableText(content string) string {
	start := 0
	for i := range len(content) {
		if content[i] < ' ' || content[i] > '~' {
			start = i + 1
		} else if i+1-start == 32 {
			return content[start : i+1]
		}
	}
	return ""
}

func TestStoreSearchFindsCompressedValues(t *testing.T) {
	text := []byte(strings.Repeat("zebra-x-crossing ", 100) + storeMarker)
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	w.Write(text)
	w.Close()
	encoder, _ := zstd.NewWriter(nil)
	for _, packed := range []string{zipped.String(), string(encoder.EncodeAll(text, nil))} {
		if reveals(packed, storeMarker) || !revealsMarker("header"+packed+"trailer") {
			t.Errorf("wrong result for %q", packed)
		}
	}
}
