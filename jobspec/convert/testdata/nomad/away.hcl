# Converted from away. Review the settings that are marked with comments.

job "edge" {
  task "camera" {
    image = "camera:1"

    resources {
      # Nomad's default
      memory = 300
    }

    disconnect {
      lost_after = "10m"
      replace    = false
    }
  }

  task "relay" {
    image = "relay:1"

    resources {
      # Nomad's default
      memory = 300
    }

    disconnect {
      lost_after = "1h"
    }
  }

  task "sync" {
    image = "sync:1"

    resources {
      # Nomad's default
      memory = 300
    }

    disconnect {
      lost_after = "1h"
      reconcile  = "longest_running"
    }
  }

  task "fenced" {
    image = "fenced:1"

    resources {
      # Nomad's default
      memory = 300
    }

    disconnect {
      stop_on_client_after = "2m"
    }
  }

  task "old" {
    image = "old:1"

    resources {
      # Nomad's default
      memory = 300
    }

    disconnect {
      lost_after = "30m"
      replace    = false
    }
  }

  task "older" {
    image = "older:1"

    resources {
      # Nomad's default
      memory = 300
    }

    disconnect {
      stop_on_client_after = "1m"
    }
  }
}
