# PostgreSQL with a replica that takes over when the primary fails. Other tasks reach the primary at patroni:5432.
#
#   docker build -t patroni:18 . && cube image push patroni:18
#   cube run ../etcd/etcd.hcl
#   openssl rand -hex 16 | tr -d '\n' | cube secret set patroni-password
#   cube run patroni.hcl

variable "image" { default = "cube.internal/patroni:18" }

locals {
  self     = "${CUBE_ALLOC_INDEX}.patroni.cube.internal"
  password = jsonencode(secret("patroni-password"))
}

task "patroni" {
  image = var.image
  count = 2

  template {
    destination = "/etc/patroni.yml"
    mode        = "0400"
    data        = <<-END
      scope: main
      name: patroni${CUBE_ALLOC_INDEX}
      etcd3:
        hosts: [0.etcd.cube.internal:2379, 1.etcd.cube.internal:2379, 2.etcd.cube.internal:2379]
      restapi:
        listen: 0.0.0.0:8008
        connect_address: ${local.self}:8008
        authentication: {username: patroni, password: ${local.password}}
      postgresql:
        listen: 0.0.0.0:5432
        connect_address: ${local.self}:5432
        data_dir: /var/lib/postgresql/patroni
        pg_hba: [local all all trust, host all all all scram-sha-256, host replication all all scram-sha-256]
        authentication:
          superuser: {username: postgres, password: ${local.password}}
          replication: {username: replicator, password: ${local.password}}
      bootstrap:
        initdb: [data-checksums]
        dcs:
          synchronous_mode: true # a failover loses no committed transaction
          postgresql: {use_pg_rewind: true}
    END
  }

  volume "data" {
    destination = "/var/lib/postgresql"
    replicated  = true
  }
  constraint { distinct_hosts = true }
  resources { memory = 512 }

  port "api" { to = 8008 }

  port "sql" {
    to           = 5432
    on_unhealthy = "close" # after a failover, clients reconnect to the new primary
  }

  check "ready" {
    type = "http"
    port = "api"
    path = "/readiness"
  }

  check "primary" {
    type         = "http"
    port         = "api"
    path         = "/primary"
    interval     = "2s"
    routing_only = true # the replica gets no connections, but it is healthy
  }
}
