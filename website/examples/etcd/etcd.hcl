# An etcd cluster with one member on each of three nodes. Other tasks connect to etcd:2379.
#
#   cube run etcd.hcl

variable "etcd_image" { default = "quay.io/coreos/etcd:v3.6.5" }

locals {
  self = "${CUBE_ALLOC_INDEX}.etcd.cube.internal" # works before the member is healthy

  members = [
    "m0=http://0.etcd.cube.internal:2380",
    "m1=http://1.etcd.cube.internal:2380",
    "m2=http://2.etcd.cube.internal:2380",
  ]
}

task "etcd" {
  image = var.etcd_image
  count = 3

  env {
    ETCD_NAME                        = "m${CUBE_ALLOC_INDEX}"
    ETCD_DATA_DIR                    = "/data/etcd"
    ETCD_LISTEN_CLIENT_URLS          = "http://0.0.0.0:2379"
    ETCD_LISTEN_PEER_URLS            = "http://0.0.0.0:2380"
    ETCD_ADVERTISE_CLIENT_URLS       = "http://${local.self}:2379"
    ETCD_INITIAL_ADVERTISE_PEER_URLS = "http://${local.self}:2380"
    ETCD_INITIAL_CLUSTER             = join(",", local.members)
  }

  volume "data" {
    destination = "/data"
    replicated  = true # each member gets its own
  }
  constraint { distinct_hosts = true }

  port "client" { to = 2379 }
  port "peer" { to = 2380 }

  check "quorum" {
    type = "http"
    port = "client"
    path = "/health"
  }
}
