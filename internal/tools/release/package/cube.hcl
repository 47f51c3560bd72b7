# The agent reads all *.hcl files in this directory when it starts. For a list of settings, see
# http://127.0.0.1:5555/docs/configuration. To check your changes, run: cube agent -check -config /etc/cube
# Backups, webhooks and certificates are settings of the cluster: see cube settings -h
#
# These settings start a new cluster on this machine. To join an existing cluster instead, set "join" BEFORE you start
# the agent for the first time.

# join = ["10.0.0.1"]

# A server stores the cluster's state and decides where tasks run. Run one, three or five servers.
server {
  enabled = true
}

# A client runs tasks. It needs Docker.
client {
  enabled = true
}

# An edge serves your routes on ports 80 and 443. It must also be a client.
edge {
  enabled = true
}
