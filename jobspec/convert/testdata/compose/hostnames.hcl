# Converted from hostnames. Review the settings that are marked with comments.

variable "DB_HOST" {
  default = "ledger"
}

variable "TRACE" {
  default = ""
}

job "shop" {
  task "ledger" {
    image = "postgres:17"

    port "postgres" {
      to = 5432
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "broker" {
    image = "example/broker:2"

    env {
      # a task can't listen on its own name, and only reaches itself by name once it is healthy; use localhost or
      # 0.0.0.0, or broker if the address is for other tasks
      ADVERTISED = "plain://broker:9092"
      HOSTNAME   = "broker"
    }

    # memory: the default limit is 512 MiB
    resources {}

    # a task can't listen on its own name, and only reaches itself by name once it is healthy; use localhost or
    # 0.0.0.0, or broker if the address is for other tasks
    check "health" {
      type    = "exec"
      command = ["probe", "http://broker:9000/ready"]
    }
  }

  task "report" {
    image = "example/report:5"

    env {
      DB_HOST = var.DB_HOST
      # the name ledger-db does not resolve in this task; use ledger
      DB_URL = "postgres://reader@ledger-db/books"
      # the name books does not resolve in this task; use ledger
      ARCHIVE_URL = "postgres://reader@books:5432/archive"
      TRACE       = var.TRACE
      LABEL       = var.TRACE == "" ? "none" : var.TRACE
      # cache has no ports, so other tasks can't reach it; add a port block to cache
      CACHE_HOST = "cache"
      SEARCH_URL = "http://search:5432/"
      WORKERS    = "workers:9000"
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "cache" {
    image = "example/cache:1"

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "search" {
    image = "example/search:1"

    port "postgres" {
      to = 5432
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "workers" {
    image = "example/worker:1"
    count = 3

    port "port-9000" {
      to = 9000
    }

    # memory: the default limit is 512 MiB
    resources {}
  }
}
