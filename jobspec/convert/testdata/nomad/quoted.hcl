# Converted from quoted. Review the settings that are marked with comments.

job "ferry" {
  priority = 70

  task "ferry" {
    image = "harbour/ferry:2"
    count = 3
    user  = "1000"

    port "web" {
      to = 8080
    }

    port "admin" {
      static = 9901
      public = true
    }

    port "high" {
      static = 25000
      public = true
    }

    port "1" {
      to = 1883
    }

    resources {
      # 500 MHz, at 2500 MHz per core
      cpu    = 0.2
      memory = 512
    }

    restart {
      attempts = 2
      interval = "5m"
      mode     = "fail"
    }

    update {
      auto_revert = true
    }

    check "ferry-tcp" {
      type     = "tcp"
      port     = "1"
      interval = "5s"
      timeout  = "30s"
    }

    check "ferry-http" {
      type = "http"
      port = "web"
      path = "/health"
    }

    config {
      hostname   = "7"
      force_pull = true
    }
  }
}
