# Converted from anchors. Review the settings that are marked with comments.

job "shop" {
  task "one" {
    image   = "busybox:1.37"
    command = "sleep"
    args    = ["60"]

    # memory: the default limit is 512 MiB
    resources {}

    config {
      log_max_size = "5MiB"

      labels {
        tier  = "back"
        plain = ""
      }
    }
  }

  task "two-words" {
    image = "busybox:1.37"

    # memory: the default limit is 512 MiB
    resources {}

    config {
      entrypoint   = ["sh", "-c", "echo \"hello world\" && sleep 60"]
      log_max_size = "5MiB"

      labels {
        tier  = "back"
        plain = ""
      }
    }
  }

  task "9lives" {
    image = "busybox:1.37"
    user  = "1000"

    # memory: the default limit is 512 MiB
    resources {}

    config {
      log_max_size = "5MiB"

      labels {
        tier  = "back"
        plain = ""
      }
    }
  }
}
