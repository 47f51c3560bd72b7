package edge

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLogKeepsItsLatestLines(t *testing.T) {
	f, err := os.OpenFile(filepath.Join(t.TempDir(), logFile), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var all strings.Builder
	for i := 0; all.Len() < 2*maxLogSize; i++ {
		fmt.Fprintf(io.MultiWriter(boundedLog{f}, &all), "%9999d\n", i)
	}
	kept, err := os.ReadFile(f.Name())
	if err != nil || len(kept) > maxLogSize || len(kept) < maxLogSize/3 {
		t.Fatalf("the log has %d bytes, error %v", len(kept), err)
	}
	if !strings.HasSuffix(all.String(), "\n"+string(kept)) {
		t.Error("the log does not consist of the last lines that were written")
	}
}
