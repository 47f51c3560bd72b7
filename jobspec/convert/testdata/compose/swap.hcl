# Converted from swap. Review the settings that are marked with comments.

job "shop" {
  task "some" {
    image = "redis:8"

    resources {
      memory = "256MiB"
      swap   = "768MiB"
    }
  }

  task "swarm" {
    image = "redis:8"

    resources {
      memory = "512MiB"
    }
  }

  task "unlimited" {
    image = "redis:8"

    resources {
      memory = "256MiB"
    }
  }

  task "less" {
    image = "redis:8"

    resources {
      memory = "256MiB"
    }
  }

  task "alone" {
    image = "redis:8"

    # memory: the default limit is 512 MiB
    resources {}
  }
}
