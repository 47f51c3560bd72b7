# Converted from bare. Review the settings that are marked with comments.

job "bare" {
  task "one" {
    image = "one:1"

    env {
      A = 1
      B = true
    }

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "two" {
    # set the image name here
    image = "bare-two"

    resources {
      # Nomad's default
      memory = 300
    }

    config {
      hostname = "two"
    }
  }
}
