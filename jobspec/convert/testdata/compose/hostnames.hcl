# Converted from hostnames. Review the settings that are marked with comments.

variable "DB_HOST" {
  default = "ledger"
}

variable "TRACE" {
  default = ""
}

job "shop" {
  task "ledger" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "postgres:17"

    # port 5432 is published on the node so that other tasks can connect to it
    port "postgres" {
      static = 5432
      to     = 5432
    }

    # memory: the default limit is 128 MiB
    resources {}
  }

  task "broker" {
    image = "example/broker:2"

    env {
      # Cube does not resolve the service name broker; use localhost, or ${node.address} if other tasks need to
      # connect
      ADVERTISED = "plain://broker:9092"
      HOSTNAME   = "broker"
    }

    # memory: the default limit is 128 MiB
    resources {}

    # Cube does not resolve the service name broker; use localhost, or ${node.address} if other tasks need to
    # connect
    check "health" {
      type    = "exec"
      command = ["probe", "http://broker:9000/ready"]
    }
  }

  task "report" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "example/report:5"

    env {
      # Cube does not resolve the service name ledger; use port 5432 at ${node.address} if both tasks run on the same
      # node; otherwise, use the address of the node that runs ledger
      DB_HOST = var.DB_HOST
      # Cube does not resolve the service name ledger-db; use port 5432 at ${node.address} if both tasks run on the
      # same node; otherwise, use the address of the node that runs ledger
      DB_URL = "postgres://reader@ledger-db/books"
      # Cube does not resolve the service name books; use port 5432 at ${node.address} if both tasks run on the same
      # node; otherwise, use the address of the node that runs ledger
      ARCHIVE_URL = "postgres://reader@books:5432/archive"
      TRACE       = var.TRACE
      LABEL       = var.TRACE == "" ? "none" : var.TRACE
      # Cube does not resolve the service name cache; give cache a static port and use ${node.address} if both tasks
      # run on the same node; otherwise, use the address of the node that runs cache
      CACHE_HOST = "cache"
      # Cube does not resolve the service name search; use port 15432 at ${node.address} if both tasks run on the
      # same node; otherwise, use the address of the node that runs search
      SEARCH_URL = "http://search:5432/"
      # Cube does not resolve the service name workers; give workers a static port and use ${node.address} if both
      # tasks run on the same node; otherwise, use the address of the node that runs workers
      WORKERS = "workers:9000"
    }

    # memory: the default limit is 128 MiB
    resources {}
  }

  task "cache" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "example/cache:1"

    # memory: the default limit is 128 MiB
    resources {}
  }

  task "search" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "example/search:1"

    # port 15432 is published on the node so that other tasks can connect to it
    port "postgres" {
      static = 15432
      to     = 5432
    }

    # memory: the default limit is 128 MiB
    resources {}
  }

  task "workers" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "example/worker:1"
    count = 3

    # memory: the default limit is 128 MiB
    resources {}
  }
}
