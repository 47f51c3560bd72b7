# server-only.conf loads this file before /etc/cube. Without it, an agent that isn't root would look for its data in its
# home directory.
data_dir = "/var/lib/cube"
