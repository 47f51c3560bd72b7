# Converted from routes. Review the settings that are marked with comments.

job "shop" {
  task "api" {
    image = "shop/api"

    port "http" {
      to = 3000
    }

    route "example.com/api" {
      port   = "http"
      sticky = true
      strip  = true
    }

    route "example.org/api" {
      port   = "http"
      sticky = true
      strip  = true
    }

    # memory: the default limit is 512 MiB
    resources {}

    config {
      labels {
        team = "shop"
      }
    }
  }

  task "guarded" {
    image = "shop/blog"

    # memory: the default limit is 512 MiB
    resources {}

    config {
      labels = {
        "traefik.http.routers.all.rule"          = "Host(`blog.example.com`)"
        "traefik.http.routers.staff.rule"        = "Host(`blog.example.com`) && PathPrefix(`/admin`)"
        "traefik.http.routers.staff.middlewares" = "login@file"
      }
    }
  }

  task "office" {
    image = "shop/office"
    meta = {
      "traefik.http.routers.office.rule" = "Host(`office.example.com`) && ClientIP(`10.0.0.0/8`)"
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "dns" {
    image = "unbound"

    port "port-53-udp" {
      static   = 53
      to       = 53
      public   = true
      protocol = "udp"
    }

    port "port-53" {
      static = 53
      to     = 53
      public = true
    }

    port "port-853-udp" {
      to       = 853
      protocol = "udp"
    }

    port "port-853" {
      to = 853
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "staff" {
    image = "shop/staff"

    port "https" {
      to = 8443
    }

    route "staff.example.com" {
      port       = "https"
      protocol   = "https"
      password   = secret("login-password")
      from       = ["10.0.0.0/8", "192.0.2.1"]
      rate_limit = "100/m"
      compress   = true
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "twice" {
    image = "shop/twice"

    # memory: the default limit is 512 MiB
    resources {}

    config {
      labels = {
        "traefik.http.routers.a.rule"                             = "Host(`twice.example.com`)"
        "traefik.http.routers.b.rule"                             = "Host(`twice.example.com`)"
        "traefik.http.routers.b.middlewares"                      = "office"
        "traefik.http.middlewares.office.ipallowlist.sourcerange" = "10.0.0.0/8"
      }
    }
  }
}
