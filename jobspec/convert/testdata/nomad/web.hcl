# Converted from web. Review the settings that are marked with comments.

variable "image_tag" {
  description = "release"
  default     = "1.4.2"
}

variable "replicas" {
  type    = number
  default = 3
}

variable "db_password" {
  sensitive = true
}

locals {
  registry = "registry.example.org/shop"
  image    = "${local.registry}/web:${var.image_tag}"
}

job "shop-web" {
  datacenters = ["dc1", "dc2"]
  priority    = 70
  namespace   = "prod"

  meta {
    owner = "shop"
  }

  # local/conf at /etc/conf is not mounted; add the files to the image
  task "server" {
    image          = local.image
    count          = var.replicas
    command        = "serve"
    args           = ["-listen", ":${CUBE_PORT_http}", "-node", "${node.name}", "-dir", "$${NOMAD_TASK_DIR}/www"]
    user           = "1000"
    shutdown_delay = "5s"
    kill_signal    = "SIGINT"
    kill_timeout   = "30s"

    port "http" {
      static = 8080
      to     = 80
      public = true
    }

    port "admin_ui" {}

    port "high" {
      static = 25000
      public = true
    }

    env {
      DB_URL   = "postgres://shop:${var.db_password}@db/shop"
      ADDRESS  = "${CUBE_ADDR_admin_ui}"
      INDEX    = "${CUBE_ALLOC_INDEX}"
      REGION   = "$${NOMAD_REGION}"
      UPPER    = upper(var.image_tag)
      RACK     = "${meta.rack}"
      HOSTNAME = "${node.name}"
    }

    resources {
      # 1000 MHz, at 2500 MHz per core
      cpu    = 0.4
      memory = 512
    }

    reschedule {
      delay = "30s"
    }

    check "web-http" {
      type          = "http"
      port          = "http"
      path          = "/health"
      method        = "HEAD"
      interval      = "5s"
      timeout       = "1s"
      start_period  = "30s"
      restart_after = 3

      headers {
        Host = "shop.example.org"
      }
    }

    check "secure" {
      type     = "https"
      port     = "http"
      path     = "/"
      interval = "5s"
      timeout  = "1s"
    }

    constraint {
      attribute = "attr.kernel.name"
      value     = "linux"
    }

    constraint {
      attribute = "meta.rack"
      operator  = "is_set"
    }

    constraint {
      distinct_hosts = true
    }

    spread {
      attribute = "node.datacenter"
      weight    = 80

      target "dc1" {
        percent = 70
      }
    }

    config {
      read_only = true
      shm_size  = "256MiB"
      sysctls = {
        "net.core.somaxconn" = "1024"
      }
      tmpfs         = ["/tmp"]
      log_max_files = 3
      log_max_size  = "20MiB"

      labels {
        team = "shop"
      }

      ulimits {
        nofile = "65536:65536"
      }
    }
  }
}
