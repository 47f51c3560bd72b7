# Converted from podman. Review the settings that are marked with comments.

job "cache" {
  task "redis" {
    image = "docker.io/library/redis:8"

    resources {
      # 500 MHz, at 2500 MHz per core
      cpu    = 0.2
      memory = 256
      swap   = "512MiB"
    }
  }

  task "less" {
    image = "docker.io/library/redis:8"

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
