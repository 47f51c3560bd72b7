# Converted from monitoring. Review the settings that are marked with comments.

variable "ADMIN_USER" {
  default = "admin"
}

variable "GF_SECURITY_ADMIN_PASSWORD" {
  sensitive = true
}

job "shop" {
  task "prometheus" {
    image   = "prom/prometheus:v3.5.0"
    command = "--config.file=/etc/prometheus/prometheus.yml"
    args    = ["--storage.tsdb.retention.time=15d", "--web.enable-lifecycle"]
    user    = "65534:65534"

    port "port-9090" {
      static = 9090
      to     = 9090
      public = true
    }

    # memory: the default limit is 512 MiB
    resources {}

    check "health" {
      type     = "http"
      port     = "port-9090"
      path     = "/-/healthy"
      interval = "30s"
      timeout  = "30s"

      headers {
        Host = "127.0.0.1:9090"
      }
    }

    config {
      labels = {
        "org.label-schema.group" = "monitoring"
      }
    }
  }

  task "grafana" {
    image = "grafana/grafana:12.1.0"

    port "web" {
      static = 3000
      to     = 3000
      public = true
    }

    env {
      GF_SECURITY_ADMIN_USER     = var.ADMIN_USER
      GF_SECURITY_ADMIN_PASSWORD = var.GF_SECURITY_ADMIN_PASSWORD
      GF_USERS_ALLOW_SIGN_UP     = "false"
    }

    # memory: the default limit is 512 MiB
    resources {}

    config {
      log_max_size  = "10MiB"
      log_max_files = 3
    }

    secret "admin_password" {
      file = "/run/secrets/admin_password"
    }
  }
}

# This service runs on every node, so it needs a separate job.
job "shop-node-exporter" {
  type = "system"

  # / at /rootfs is not mounted; add the files to the image, or add the directory to the node's configuration and
  # use a volume block
  task "node-exporter" {
    image   = "prom/node-exporter:v1.9.1"
    command = "--path.rootfs=/rootfs"
    args    = ["--collector.filesystem.mount-points-exclude=^/(sys|proc|dev|host|etc)($|/)"]

    # memory: the default limit is 512 MiB
    resources {}
  }
}
