# Converted from django. Review the settings that are marked with comments.

variable "WORKERS" {
  default = "3"
}

variable "TAG" {
  description = "which release to run"
}

variable "POSTGRES_PASSWORD" {
  default = "dev"
}

variable "WORKER_COUNT" {
  type    = number
  default = 4
}

job "django-shop" {
  task "web" {
    image   = "registry.example.org/shop/web:${var.TAG}"
    count   = 2
    command = "gunicorn"
    args    = ["shop.wsgi", "--bind", "0.0.0.0:8000", "--workers", var.WORKERS]

    # Compose publishes this port on 127.0.0.1 only, but Cube publishes it on the node's address
    port "http" {
      static = 8000
      to     = 8000
    }

    # external files are not read; copy the variables from .env to env, and use sensitive variables for secrets
    env {
      DATABASE_URL           = "postgres://shop:${var.POSTGRES_PASSWORD}@db:5432/shop"
      REDIS_URL              = "redis://cache:6379/0"
      DJANGO_SETTINGS_MODULE = "shop.settings"
    }

    resources {
      cpu    = 0.25
      memory = "512MiB"
    }

    check "health" {
      type                     = "http"
      port                     = "http"
      path                     = "/healthz/"
      interval                 = "15s"
      timeout                  = "3s"
      start_period             = "40s"
      failures_before_critical = 5
    }

    depends_on "db" {}
  }

  task "worker" {
    image        = "registry.example.org/shop/web:${var.TAG}"
    count        = var.WORKER_COUNT
    command      = "celery"
    args         = ["-A", "shop", "worker", "--loglevel=info"]
    kill_signal  = "SIGINT"
    kill_timeout = "1m30s"

    # external files are not read; copy the variables from .env to env, and use sensitive variables for secrets
    env {
      C_FORCE_ROOT           = "true"
      DATABASE_URL           = "postgres://shop:${var.POSTGRES_PASSWORD}@db:5432/shop"
      REDIS_URL              = "redis://cache:6379/0"
      DJANGO_SETTINGS_MODULE = "shop.settings"
    }

    # memory: the default limit is 512 MiB
    resources {}

    depends_on "db" {}
  }

  task "db" {
    image = "postgres:17"

    port "postgres" {
      to = 5432
    }

    env {
      POSTGRES_USER     = "shop"
      POSTGRES_PASSWORD = var.POSTGRES_PASSWORD
    }

    # memory: the default limit is 512 MiB
    resources {}

    volume "pgdata" {
      destination = "/var/lib/postgresql/data"
    }

    check "health" {
      type    = "exec"
      command = ["/bin/sh", "-c", "pg_isready -U shop"]
    }

    config {
      tmpfs = ["/run/postgresql"]
    }
  }

  task "cache" {
    image   = "redis:8"
    command = "redis-server"
    args    = ["--save", "", "--appendonly", "no"]

    port "redis" {
      to = 6379
    }

    # memory: the default limit is 512 MiB
    resources {}
  }
}

# This service runs to completion, so it needs a separate job.
job "django-shop-migrate" {
  type = "batch"

  task "migrate" {
    image   = "registry.example.org/shop/web:${var.TAG}"
    command = "python"
    args    = ["manage.py", "migrate", "--noinput"]

    # external files are not read; copy the variables from .env to env, and use sensitive variables for secrets
    env {
      # the name db does not resolve in this task; use db.django-shop.cube.internal
      DATABASE_URL = "postgres://shop:${var.POSTGRES_PASSWORD}@db:5432/shop"
      # the name cache does not resolve in this task; use cache.django-shop.cube.internal
      REDIS_URL              = "redis://cache:6379/0"
      DJANGO_SETTINGS_MODULE = "shop.settings"
    }

    # memory: the default limit is 512 MiB
    resources {}

    restart {
      attempts = 0
      mode     = "fail"
    }
  }
}
