# Converted from hardened. Review the settings that are marked with comments.

job "shop" {
  task "proxy" {
    image       = "haproxy:3.2"
    command     = "haproxy"
    args        = ["-f", "haproxy.cfg"]
    user        = "haproxy"
    work_dir    = "/usr/local/etc/haproxy"
    kill_signal = "SIGUSR1"

    port "http" {
      static = 80
      to     = 80
    }

    port "https" {
      static = 443
      to     = 443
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
      force_pull = true
      init       = true
    }
  }
}
