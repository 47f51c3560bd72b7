# Converted from hardened. Review the settings that are marked with comments.

job "shop" {
  task "proxy" {
    image       = "haproxy:3.2"
    command     = "haproxy"
    args        = ["-f", "haproxy.cfg"]
    user        = "haproxy"
    work_dir    = "/usr/local/etc/haproxy"
    kill_signal = "SIGUSR1"

    # edge nodes use port 80 themselves, so the task can't run on them; to serve HTTP through the edge, remove
    # "static" and add a route
    port "http" {
      static = 80
      to     = 80
      public = true
    }

    # edge nodes use port 443 themselves, so the task can't run on them; to serve HTTP through the edge, remove
    # "static" and add a route
    port "https" {
      static = 443
      to     = 443
      public = true
    }

    resources {
      cpu    = 0.5
      memory = "256MiB"
    }

    restart {
      attempts = 5
      mode     = "fail"
    }

    config {
      read_only  = true
      entrypoint = ["/docker-entrypoint.sh"]
      hostname   = "edge"
      cap_drop   = ["ALL"]
      tmpfs      = ["/run:size=16m", "/tmp"]
      sysctls = {
        "net.core.somaxconn" = "1024"
      }
      force_pull = true
      init       = true

      ulimits {
        nofile  = "1024:65536"
        memlock = "-1"
      }
    }
  }
}
