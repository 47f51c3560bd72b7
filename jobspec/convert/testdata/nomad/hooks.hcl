# Converted from hooks. Review the settings that are marked with comments.

job "lighthouse" {
  task "lamp" {
    driver  = "raw_exec"
    command = "/opt/lamp/run"

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "sign-on" {
    driver = "raw_exec"
    # the task is disabled: a prestart hook requires a group with exactly one main task that uses docker; run it
    # manually, or set count
    count   = 0
    command = "/opt/lamp/register"

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "greet" {
    driver = "raw_exec"
    # the task is disabled: Cube does not support poststart hooks; run it manually, or set count
    count   = 0
    command = "/opt/lamp/greet"

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "sign-off" {
    driver = "raw_exec"
    # the task is disabled: a poststop hook requires a group with exactly one main task that uses docker; run it
    # manually, or set count
    count   = 0
    command = "/opt/lamp/delete-from-register"

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "watch" {
    driver  = "raw_exec"
    command = "/opt/lamp/watch"

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "gate" {
    image = "harbour/gate:1"

    resources {
      # Nomad's default
      memory = 300
    }

    prestart "tide" {
      image = "harbour/tide:1"

      resources {
        # Nomad's default
        memory = 300
      }
    }
  }

  task "close" {
    driver = "raw_exec"
    # the task is disabled: a poststop hook requires a group with exactly one main task that uses docker; run it
    # manually, or set count
    count   = 0
    command = "/opt/gate/close"

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
