# Converted from swarm. Review the settings that are marked with comments.

job "shop" {
  task "api" {
    image = "registry.example.org/api:3"
    count = 6

    # edge nodes use port 80 themselves, so the task can't run on them; to serve HTTP through the edge, remove
    # "static" and add a route
    port "http" {
      static = 80
      to     = 8080
      public = true
    }

    port "port-9000" {
      static = 8000
      to     = 9000
      public = true
    }

    port "port-9001" {
      static = 8001
      to     = 9001
      public = true
    }

    port "port-9002" {
      static = 8002
      to     = 9002
      public = true
    }

    port "port-25000" {
      static = 25000
      to     = 25000
      public = true
    }

    port "port-53-udp" {
      static   = 53
      to       = 53
      public   = true
      protocol = "udp"
    }

    # memory: the default limit is 512 MiB
    resources {}

    restart {
      attempts = 3
      interval = "120s"
      delay    = "5s"
      mode     = "fail"
    }

    update {
      max_parallel     = 2
      order            = "start-first"
      min_healthy_time = "30s"
      auto_revert      = true
    }

    constraint {
      attribute = "meta.zone"
      value     = "eu"
    }

    constraint {
      attribute = "attr.cpu.arch"
      operator  = "!="
      value     = "arm64"
    }

    constraint {
      distinct_hosts = true
    }

    spread {
      attribute = "meta.rack"
    }

    meta {
      owner = "team-api"
      tier  = "1"
    }
  }
}

# This service runs to completion, so it needs a separate job.
job "shop-report" {
  type = "batch"

  task "report" {
    image = "registry.example.org/report:3"
    count = 3

    # memory: the default limit is 512 MiB
    resources {}

    restart {
      attempts = 0
      mode     = "fail"
    }
  }
}
