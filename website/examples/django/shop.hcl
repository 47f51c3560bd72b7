# A Django app with PostgreSQL, Redis and a Celery worker. Replace "shop" with the name of your Django project.
#
#   openssl rand -hex 16 | tr -d '\n' | cube secret set shop-db-password
#   openssl rand -hex 32 | tr -d '\n' | cube secret set shop-secret-key
#   cube run -var image=ghcr.io/acme/shop:7 -var domain=shop.example.com shop.hcl

variable "image" { default = "ghcr.io/acme/shop:7" } # your app, with manage.py, gunicorn and celery
variable "domain" { default = "shop.localhost" }
variable "postgres_image" { default = "postgres:18" }
variable "redis_image" { default = "redis:8" }

locals {
  settings = {
    ALLOWED_HOSTS = var.domain
    DATABASE_URL  = "postgres://postgres:${secret("shop-db-password")}@db/shop"
    REDIS_URL     = "redis://redis"
    SECRET_KEY    = secret("shop-secret-key")
  }
}

job "shop" {
  task "db" {
    image = var.postgres_image
    env   = { POSTGRES_DB = "shop", POSTGRES_PASSWORD_FILE = "/secrets/shop-db-password" }

    secret "shop-db-password" {}
    volume "db" { destination = "/var/lib/postgresql" }
    port "sql" { to = 5432 }
    resources { memory = 512 }
  }

  task "redis" {
    image = var.redis_image
    args  = ["--appendonly", "yes", "--appendfsync", "always"] # keep the queue when Redis crashes

    volume "queue" { destination = "/data" }
    port "redis" { to = 6379 }
  }

  task "web" {
    image = var.image
    count = 2
    args  = ["gunicorn", "--bind", ":8000", "--threads", "4", "shop.wsgi"]
    env   = local.settings

    depends_on "db" {}
    depends_on "redis" {}

    # Runs once for each new image, before any instance is replaced.
    release { args = ["python", "manage.py", "migrate"] }

    port "http" { to = 8000 }
    route "main" { host = var.domain }

    check "up" {
      type    = "http"
      path    = "/healthz"
      headers = { Host = var.domain }
    }
  }

  task "worker" {
    image        = var.image
    args         = ["celery", "--app", "shop", "worker", "--concurrency", "2"]
    env          = local.settings
    kill_timeout = "5m" # time to finish the current tasks

    depends_on "web" {} # so that new code never meets the old schema
  }
}
