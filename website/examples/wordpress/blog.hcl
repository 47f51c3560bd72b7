# Converted from compose.yaml. Review the settings that are marked with comments.

variable "MARIADB_IMAGE" {
  default = "mariadb:11"
}

variable "WORDPRESS_IMAGE" {
  default = "wordpress:6"
}

variable "DOMAIN" {
  default = "blog.localhost"
}

job "blog" {
  task "db" {
    image = var.MARIADB_IMAGE

    port "mysql" {
      to = 3306
    }

    env {
      MARIADB_DATABASE             = "wordpress"
      MARIADB_USER                 = "wordpress"
      MARIADB_PASSWORD_FILE        = "/run/secrets/blog-password"
      MARIADB_RANDOM_ROOT_PASSWORD = "yes"
    }

    # memory: the default limit is 512 MiB
    resources {}

    volume "db-data" {
      destination = "/var/lib/mysql"
    }

    secret "blog-password" {
      file = "/run/secrets/blog-password"
    }
  }

  task "wordpress" {
    image = var.WORDPRESS_IMAGE

    port "http" {
      to = 80
    }

    route "main" {
      host = var.DOMAIN
      port = "http"
    }

    env {
      WORDPRESS_DB_HOST          = "db"
      WORDPRESS_DB_NAME          = "wordpress"
      WORDPRESS_DB_USER          = "wordpress"
      WORDPRESS_DB_PASSWORD_FILE = "/run/secrets/blog-password"
    }

    # memory: the default limit is 512 MiB
    resources {}

    volume "html" {
      destination = "/var/www/html"
    }

    depends_on "db" {
      condition = "running"
    }

    secret "blog-password" {
      file = "/run/secrets/blog-password"
    }
  }
}
