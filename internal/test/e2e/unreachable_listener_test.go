//go:build integration

package e2e

import "testing"

// TestUnreachableListenerIsUnhealthy has a check that passes, while the routed port only listens on loopback.
func TestUnreachableListenerIsUnhealthy(t *testing.T) {
	t.Parallel()
	a := newSoloAgent(t, bootMachine(t, "m").withDocker(t), "127.0.0.1").boot()
	a.submit(`task "web" {
	  image = "cube/hello:1"
	  args  = ["-listen", "127.0.0.1:80", "-echo-on", ":7"]
	  port "http" { to = 80 }
	  port "echo" { to = 7 }
	  route "web.localhost" { port = "http" }
	  check "echo" {
	    type         = "tcp"
	    port         = "echo"
	    interval     = "1s"
	    start_period = "1s"
	  }
	}`)
	a.says("status web", "listens on 127.0.0.1:80, which can't be reached")
}
