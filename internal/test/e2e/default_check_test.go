//go:build integration

package e2e

import (
	"fmt"
	"testing"

	"cube/internal/test/hello/helloimage"
)

// Docker's proxy accepts connections to the published port even though the program can't be reached.
func TestDefaultCheckSaysWhereTheProgramListens(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.0.1")
	file := func(port string) string {
		return write(t, "web.hcl", fmt.Sprintf(`task "web" {
			image = %q
			args  = ["-listen", "127.0.0.1:3000"]
			port "http" {
				to = 8080
				%s
			}
			update { min_healthy_time = "1ms" }
		}`, helloimage.Tag, port))
	}
	f.does("task", "run", "-detach", file(""))
	f.comesToSay(generous, "listens on 127.0.0.1:3000, but Cube calls it on port 8080", "status", "web")
	f.does("task", "run", file("check = false"))
}
