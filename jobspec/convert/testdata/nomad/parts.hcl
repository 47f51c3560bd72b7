# Converted from parts. Review the settings that are marked with comments.

job "shop" {
  task "shop" {
    image = "shop:7"

    port "https" {
      to = 8443
    }

    port "metrics" {
      to = 9100
    }

    resources {
      # Nomad's default
      memory = 300
    }

    volume "shop-data" {
      destination = "/data"
      access      = "multi-writer"
    }

    check "proxy-tcp" {
      type     = "tcp"
      port     = "metrics"
      interval = "10s"
      timeout  = "2s"
    }

    constraint {
      attribute = "attr.kernel.name"
      value     = "linux"
    }

    prestart "migrate" {
      image   = "shop:7"
      args    = ["migrate"]
      volumes = ["shop-data"]

      resources {
        # 100 MHz, at 2500 MHz per core
        cpu    = 0.04
        memory = 128
      }
    }

    sidecar "proxy" {
      image = "proxy:3"

      resources {
        # Nomad's default
        memory = 300
      }

      config {
        cap_drop = ["ALL"]
      }
    }

    poststop "goodbye" {
      image = "shop:7"
      args  = ["goodbye"]
      user  = "nobody"

      env {
        WHERE = "registry"
      }

      resources {
        # Nomad's default
        memory = 300
      }
    }
  }
}
