# Converted from images. Review the settings that are marked with comments.

job "till" {
  # /srv/receipts at /out is not mounted, and data written there is lost when the container is removed; add the
  # files to the image, or add the directory to the node's configuration and use a volume block
  # local/logo.png at /logo.png is not mounted; add the files to the image
  # /etc/fonts at /fonts is not mounted; add the files to the image, or add the directory to the node's
  # configuration and use a volume block
  task "receipts" {
    # set the image name here
    image = "till-receipts"

    port "web" {
      to = 8080
    }

    env {
      PAPER = "80mm"
    }

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "ledger" {
    # unsupported driver lxc; build an image for the program and set its name here
    image = "till-ledger"
    count = 2

    port "api" {
      to = 9090
    }

    env {
      CURRENCY = "EUR"
    }

    resources {
      # 500 MHz, at 2500 MHz per core
      cpu    = 0.2
      memory = 512
    }

    check "ledger-http" {
      type     = "http"
      port     = "api"
      path     = "/ready"
      interval = "10s"
      timeout  = "2s"
    }
  }
}
