# Converted from project. Review the settings that are marked with comments.

variable "NGINX" {
  env_file  = ".env"
  sensitive = false
}

variable "HTTP_PORT" {
  type      = number
  env_file  = ".env"
  sensitive = false
}

variable "FLAVOR" {
  default = "slim"
}

variable "CMD" {
  default = "npm run start"
}

variable "OPTIONS" {
  default = "{\"a\":1}"
}

variable "LEVEL" {
  env_file = ".env"
}

variable "VERSION" {
  env_file = ".env"
  # the value in .env is used outside env, so it is stored unencrypted; if it is a secret, only use it in env
  sensitive = false
}

variable "SESSION" {
  env_file = ".env"
}

variable "DOMAIN" {}

variable "APIDOMAIN" {
  default = "api.example.com"
}

variable "WRAPPER" {
  default = ""
}

variable "CACHE" {
  default = "redis:8"
}

# the value in .env is not used, because it looks like a secret, and Cube can only keep it secret in env; only
# use it in env, where 'sh -c' can read it, or set it with -var to store it unencrypted
variable "CACHE_PASSWORD" {}

variable "DB_PASSWORD" {
  env_file = ".env"
}

job "shop" {
  task "proxy" {
    image = "nginx:${var.NGINX}"

    # edge nodes use port 80 themselves, so the task can't run on them; to serve HTTP through the edge, remove
    # "static" and add a route
    port "http" {
      static = var.HTTP_PORT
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

    # memory: the default limit is 512 MiB
    resources {}

    depends_on "app" {
      condition = "running"
    }

    depends_on "queue" {
      condition = "running"
    }

    depends_on "cache" {
      condition = "running"
    }
  }

  task "app" {
    args     = shellwords(var.CMD)
    env_file = "app.env"

    port "http" {
      to = 3000
    }

    route "main" {
      host = var.APIDOMAIN
      port = "http"
      path = "/v1"
    }

    route "main-2" {
      host = var.DOMAIN
      port = "http"
    }

    route "main-3" {
      host = "www.${var.DOMAIN}"
      port = "http"
    }

    build {
      context    = "./app"
      dockerfile = "prod.Dockerfile"
      target     = "release"
      ssh        = true

      args {
        VERSION = var.VERSION
        FLAVOR  = var.FLAVOR
      }
    }

    env {
      OPTIONS = var.OPTIONS
      LEVEL   = var.LEVEL == "" ? "info" : var.LEVEL
      VERSION = var.VERSION
      SESSION = var.SESSION
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "worker" {
    command = "work"
    args    = ["--queue", "mail"]

    build {
      context    = "./app"
      dockerfile = "prod.Dockerfile"
      target     = "release"
      ssh        = true

      args {
        VERSION = var.VERSION
        FLAVOR  = var.FLAVOR
      }
    }

    # memory: the default limit is 512 MiB
    resources {}

    config {
      entrypoint = shellwords("tini -- ${var.WRAPPER}")
    }
  }

  task "db" {
    port "port-5433" {
      to = 5433
    }

    build {
      context = "."
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "cache" {
    image = var.CACHE
    args  = shellwords("redis-server --requirepass ${var.CACHE_PASSWORD}")

    port "redis" {
      to = 6379
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  # queue has no ports, so other tasks can't reach it; if it accepts connections, add a port block
  task "queue" {
    # no image is specified; set the image name here
    image = "shop-queue"

    # memory: the default limit is 512 MiB
    resources {}
  }
}
