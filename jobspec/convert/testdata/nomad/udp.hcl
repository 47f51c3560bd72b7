# Converted from udp. Review the settings that are marked with comments.

job "dns" {
  task "dns" {
    image = "example/resolver:1"

    port "dns" {
      static = 53
      public = true
    }

    port "game" {
      static = 7777
      public = true
    }

    port "statsd" {
      to = 8125
    }

    # edge nodes use port 80 themselves, so the task can't run on them; to serve HTTP through the edge, remove
    # "static" and add a route
    port "http" {
      static = 80
      public = true
    }

    port "dns-udp" {
      static   = 53
      public   = true
      protocol = "udp"
    }

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
