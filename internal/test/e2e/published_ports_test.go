//go:build integration

package e2e

import "testing"

func TestPublishedPortsAndHostAccess(t *testing.T) {
	t.Parallel()
	m := bootMachine(t, "m").withDocker(t)
	a := newSoloAgent(t, m, "127.0.0.1", "-edge", "-host-access").boot()
	m.sh(t, "echo from the node >/run/greeting")
	const proxy = `task "proxy" {
	  image = "cube/hello:1"
	  args  = ["-print", "/greeting", "-open", "/dev/extra"]
	  port "http" {
	    to     = 8080
	    static = 80
	    public = true
	  }
	  port "range" {
	    to      = 8079
	    static  = 7114
	    count   = 2
	    address = "127.0.0.7"
	  }
	  config {
	    host_paths = ["/run/greeting:/greeting:ro"]
	    devices    = ["/dev/null:/dev/extra"]
	    tty        = true
	  }
	}`
	a.submit(proxy)
	a.serves("127.0.0.1:80", "/", "CUBE_JOB_NAME=proxy")
	a.serves("127.0.0.7:7115", "/", "CUBE_JOB_NAME=proxy")
	a.serves("127.0.0.8:7115", "/", "connection refused")
	a.says("logs proxy", "from the node")
	a.says("task plan - <"+write(t, "web.hcl", routedHello), `port 80 of the edge on n1, but job "proxy" has it`)

	a.cube("stop proxy")
	a.submit(routedHello)
	a.serves("127.0.0.1:80", "/", "CUBE_JOB_NAME=web")
	a.says("task plan - <"+write(t, "proxy.hcl", proxy), "which the edge on n1 needs for routes")
}
