# Converted from kinds. Review the settings that are marked with comments.

job "sweep" {
  type = "sysbatch"

  # volume shared at /shared is missing: Cube only supports node-local volumes, and data written there is lost
  # when the container is removed
  # volume nowhere at /nowhere is missing: the group does not define it, and data written there is lost when the
  # container is removed
  task "sweep" {
    image            = "shop/sweep:4"
    max_run_duration = "30m"

    resources {
      # Nomad's default
      memory = 300
      disk   = 500
    }

    volume "certs" {
      destination = "/certs"
      read_only   = true
    }

    volume "sweep-state" {
      destination = "/state"
    }

    reschedule {
      unlimited = true
      delay     = "1m"
    }

    migrate {
      max_parallel     = 2
      min_healthy_time = "5s"
    }
  }
}
