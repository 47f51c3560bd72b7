# Converted from swap. Review the settings that are marked with comments.

job "shop" {
  # some has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "some" {
    image = "redis:8"

    resources {
      memory = "256MiB"
      swap   = "768MiB"
    }
  }

  # swarm has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "swarm" {
    image = "redis:8"

    resources {
      memory = "512MiB"
    }
  }

  # unlimited has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "unlimited" {
    image = "redis:8"

    resources {
      memory = "256MiB"
    }
  }

  # less has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "less" {
    image = "redis:8"

    resources {
      memory = "256MiB"
    }
  }

  # alone has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "alone" {
    image = "redis:8"

    # memory: the default limit is 512 MiB
    resources {}
  }
}
