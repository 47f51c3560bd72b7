# Converted from volumes. Review the settings that are marked with comments.

job "shop" {
  # /srv/second is not mounted, and data written there is lost when the container is removed; add the files to
  # the image, or add the directory to the node's configuration and use a volume block
  task "api" {
    image = "shop/api:3"
    count = 3

    # memory: the default limit is 512 MiB
    resources {}

    volume "uploads" {
      destination = "/srv/uploads"
      access      = "multi-writer"
    }

    # no service writes to volume my-assets, so Cube doesn't create it; remove read_only to get the image's files,
    # or use 'cube volume create'
    volume "my-assets" {
      destination = "/srv/assets"
      read_only   = true
    }

    # /srv/cache starts empty, without the image's files; if the program needs them, remove this disk
    ephemeral_disk {
      destination = "/srv/cache"
      sticky      = true
    }

    update {
      order = "stop-first"
    }
  }

  # ${DATA} at /data is not mounted, and data written there is lost when the container is removed; add the files
  # to the image, or add the directory to the node's configuration and use a volume block
  task "worker" {
    image = "shop/worker:3"

    # memory: the default limit is 512 MiB
    resources {}

    volume "uploads" {
      destination = "/uploads"
      read_only   = true
    }

    volume "queue" {
      destination = "/queue"
    }

    config {
      tmpfs = ["/tmp"]
    }
  }
}

# This service runs on every node, so it needs a separate job.
job "shop-agent" {
  type = "system"

  task "agent" {
    image = "shop/agent:1"

    # memory: the default limit is 512 MiB
    resources {}
  }
}

# This service runs to completion, so it needs a separate job.
job "shop-sweep" {
  type = "sysbatch"

  task "sweep" {
    image = "shop/sweep:1"

    # memory: the default limit is 512 MiB
    resources {}
  }
}

# This service runs to completion, so it needs a separate job.
job "shop-seed" {
  type = "batch"

  task "seed" {
    image = "shop/seed:1"

    # memory: the default limit is 512 MiB
    resources {}

    volume "uploads" {
      source      = "uploads_shop"
      destination = "/uploads"
      access      = "multi-writer"
    }
  }
}
