# Converted from django. Review the settings that are marked with comments.

variable "WORKERS" {
  default = "3"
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
    count    = 2
    args     = shellwords("gunicorn shop.wsgi --bind 0.0.0.0:8000 --workers \"${var.WORKERS}\"")
    env_file = ".env"

    # Compose publishes this port on 127.0.0.1 only, so it stays private to the cluster
    port "http" {
      static = 8000
      to     = 8000
      public = false
    }

    build {
      context = "."
    }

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

      headers {
        Host = "localhost:8000"
      }
    }

    depends_on "db" {}
  }

  task "worker" {
    count        = var.WORKER_COUNT
    command      = "celery"
    args         = ["-A", "shop", "worker", "--loglevel=info"]
    env_file     = ".env"
    kill_signal  = "SIGINT"
    kill_timeout = "1m30s"

    build {
      context = "."
    }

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
    command  = "python"
    args     = ["manage.py", "migrate", "--noinput"]
    env_file = ".env"

    build {
      context = "."
    }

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
