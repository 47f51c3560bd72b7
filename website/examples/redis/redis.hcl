# A Redis Cluster with three primaries. Clients start at redis:6379, and learn the members' addresses there.
#
#   cube run redis.hcl
#   cube task exec redis -- redis-cli --cluster-yes --cluster create {0,1,2}.redis.cube.internal:6379    # once

variable "redis_image" { default = "redis:8" }

task "redis" {
  image          = var.redis_image
  count          = 3
  stable_address = true

  args = [
    "--cluster-enabled", "yes",
    "--cluster-announce-ip", "${CUBE_IP}", # stays the same when the member moves
    "--appendonly", "yes", "--appendfsync", "always",
  ]

  volume "data" {
    destination = "/data"
    replicated  = true # each member gets its own
  }
  constraint { distinct_hosts = true }

  port "db" { to = 6379 }

  port "bus" {
    to    = 16379
    allow = [] # only the members
  }
}
