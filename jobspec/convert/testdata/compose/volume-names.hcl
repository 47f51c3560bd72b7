# Converted from volume-names. Review the settings that are marked with comments.

job "shop" {
  # db has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "db" {
    image = "postgres"

    # memory: the default limit is 512 MiB
    resources {}

    volume "db-data" {
      destination = "/data"
    }

    volume "one" {
      destination = "/common"
      access      = "multi-writer"
    }

    volume "db-wal" {
      destination = "/wal"
    }
  }

  task "web" {
    image = "shop/web"

    # memory: the default limit is 512 MiB
    resources {}

    volume "db-data-2" {
      destination = "/data"
    }

    volume "one" {
      destination = "/common"
      access      = "multi-writer"
    }

    volume "web-node-modules" {
      destination = "/app/node_modules"
    }

    volume "web-node-modules-2" {
      destination = "/lib/node_modules"
    }
  }
}
