package agent

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
)

// notifyTimeout prevents the agent's shutdown from hanging if the service manager isn't reading its socket.
const notifyTimeout = 5 * time.Second

// reportToSystemd tells systemd that the agent is ready, and keeps its status line up to date until ctx is done. The
// protocol is described in sd_notify(3).
//
// "Ready" means that the agent has loaded its data and opened its ports. Readiness must not depend on other machines:
// in a three-server cluster, there is no leader until the second server is started, and a new node waits for an
// operator to accept it. In both cases 'systemctl start' would block, and systemd would eventually kill a healthy
// agent.
func (a *Agent) reportToSystemd(ctx context.Context) error {
	if a.client != nil {
		select {
		case <-a.client.Started():
		case <-ctx.Done():
			return nil
		}
	}
	prefix, sent := "READY=1\n", ""
	for {
		var leader, connection <-chan struct{}
		if a.server != nil {
			leader = a.server.Replica.LeaderChanged()
		}
		if a.client != nil {
			connection = a.client.CurrentChanged()
		}
		code := a.showedCodeChanged.Wait()
		if status := a.statusLine(); status != sent {
			a.notifySystemd(prefix + "STATUS=" + status)
			prefix, sent = "", status
		}
		select {
		case <-leader:
		case <-connection:
		case <-code:
		case <-ctx.Done():
			// A restart keeps the process. systemd would kill a process that reports STOPPING and doesn't exit.
			if !a.restarting.Load() {
				a.notifySystemd("STOPPING=1\nSTATUS=Stopping")
			}
			return nil
		}
	}
}

// statusLine returns the text for 'systemctl status'. Every user on the machine can read it, so it omits the join code.
func (a *Agent) statusLine() string {
	if a.showedCode.Load() {
		return "Waiting to be accepted: the code is in the agent's log"
	}
	if a.server == nil {
		if _, connected := a.client.Current(); connected {
			return "Connected to a server"
		}
		return "Waiting for a server"
	}
	_, self, known := a.server.Replica.LeaderInfo()
	switch {
	case self:
		return "Running as the leader"
	case known:
		return "Running as a follower"
	}
	return "Waiting for a leader"
}

func (a *Agent) notifySystemd(message string) { notifySystemd(a.cfg.NotifySocket, message, a.logger) }

func notifySystemd(socket, message string, logger hclog.Logger) {
	conn, err := net.Dial("unixgram", socket)
	if err == nil {
		defer conn.Close()
		_ = conn.SetWriteDeadline(time.Now().Add(notifyTimeout)) // This only fails if conn is closed.
		_, err = io.WriteString(conn, message)
	}
	if err != nil {
		logger.Warn("failed to notify systemd", "error", err)
	}
}
