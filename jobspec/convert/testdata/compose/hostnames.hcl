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

    # memory: the default limit is 128 MiB
    resources {}
  }

  task "broker" {
    image = "example/broker:2"

    env {
      ADVERTISED = "plain://broker:9092"
      HOSTNAME   = "broker"
    }

    # memory: the default limit is 128 MiB
    resources {}

    check "health" {
      type    = "exec"
      command = ["probe", "http://broker:9000/ready"]
    }
  }

  task "report" {
    image = "example/report:5"

    env {
      DB_HOST     = var.DB_HOST
      DB_URL      = "postgres://reader@ledger-db/books"
      ARCHIVE_URL = "postgres://reader@books:5432/archive"
      TRACE       = var.TRACE
      LABEL       = var.TRACE == "" ? "none" : var.TRACE
    }

    # memory: the default limit is 128 MiB
    resources {}
  }
}
