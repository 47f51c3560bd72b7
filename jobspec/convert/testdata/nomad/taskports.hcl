# Converted from taskports. Review the settings that are marked with comments.

job "shop" {
  task "catalogue" {
    image = "shop/catalogue:3"

    port "http" {
      static = 7001
      to     = 8000
      public = true
    }

    resources {
      # Nomad's default
      memory = 300
    }

    check "shop-tcp" {
      type     = "tcp"
      port     = "http"
      interval = "15s"
      timeout  = "3s"
    }
  }

  task "cart" {
    image = "shop/cart:3"

    port "http" {
      to = 9000
    }

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "orders" {
    image = "shop/orders:3"

    port "port-9102" {
      to = 9102
    }

    resources {
      # Nomad's default
      memory = 300
    }

    check "orders-http" {
      type     = "http"
      port     = "port-9102"
      path     = "/metrics"
      interval = "15s"
      timeout  = "3s"
    }

    sidecar "metrics" {
      image = "shop/metrics:1"

      resources {
        # Nomad's default
        memory = 300
      }
    }
  }

  task "keys" {
    driver = "raw_exec"
    # the task is disabled: a prestart hook requires a group with exactly one main task that uses docker; run it
    # manually, or set count
    count   = 0
    command = "/usr/local/bin/make-keys"

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "relay" {
    driver  = "raw_exec"
    command = "/usr/local/bin/relay"

    port "smtp" {}

    env {
      LISTEN = "${CUBE_PORT_smtp}"
    }

    resources {
      # Nomad's default
      memory = 300
    }

    check "post-tcp" {
      type     = "tcp"
      port     = "smtp"
      interval = "15s"
      timeout  = "3s"
    }
  }

  task "console" {
    driver  = "raw_exec"
    command = "/usr/local/bin/console"

    port "admin" {}

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
