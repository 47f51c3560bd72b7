package background

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogDoesNotWaitForAStalledOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		log, began := NewLog(w), time.Now()
		long := strings.Repeat("x", maxBacklog)
		for _, line := range []string{"first\n", "second\n", long, "lost\n", "lost\n"} {
			io.WriteString(log, line)
		}
		if took := time.Since(began); took > maxRunWait {
			t.Errorf("logging took %s", took)
		}
		go func() {
			log.Flush()
			io.WriteString(log, "last\n")
			w.Close()
		}()
		all, _ := io.ReadAll(r)
		want := "first\nsecond\n...2 lines were dropped because the log could not be written\nlast\n"
		if got := strings.Replace(string(all), long, "...", 1); got != want {
			t.Errorf("got %.200q", got)
		}
	})
}
