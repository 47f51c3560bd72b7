# Converted from slashes. Review the settings that are marked with comments.

variable "ROOT" {
  default = "/srv"
}

job "library" {
  task "catalogue" {
    image = "library/catalogue:3"

    resources {
      memory = "256MiB"
    }

    volume "books" {
      destination = "/var/lib/books"
    }

    volume "covers" {
      destination = "/var/lib/books/covers"
    }

    volume "prints" {
      destination = "${var.ROOT}/prints"
    }

    volume "catalogue-books" {
      destination = "/var/cache/books"
    }

    check "health" {
      type     = "exec"
      command  = ["/bin/sh", "-c", "pg_isready"]
      interval = "5s"
    }
  }
}
