# Converted from wordpress. Review the settings that are marked with comments.

variable "DB_PASSWORD" {
  sensitive = true
}

variable "WP_TAG" {
  default = "6.8"
}

job "shop" {
  task "db" {
    image = "mysql:8.4"

    port "mysql" {
      to = 3306
    }

    env {
      MYSQL_DATABASE             = "wordpress"
      MYSQL_USER                 = "wordpress"
      MYSQL_PASSWORD             = var.DB_PASSWORD
      MYSQL_RANDOM_ROOT_PASSWORD = "1"
    }

    # memory: the default limit is 512 MiB
    resources {}

    volume "db" {
      destination = "/var/lib/mysql"
    }
  }

  task "wordpress" {
    image = "wordpress:${var.WP_TAG}-apache"

    port "http" {
      static = 8080
      to     = 80
      public = true
    }

    env {
      WORDPRESS_DB_HOST     = "db:3306"
      WORDPRESS_DB_USER     = "wordpress"
      WORDPRESS_DB_PASSWORD = var.DB_PASSWORD
      WORDPRESS_DB_NAME     = "wordpress"
    }

    # memory: the default limit is 512 MiB
    resources {}

    volume "wordpress" {
      destination = "/var/www/html"
    }

    depends_on "db" {
      condition = "running"
    }
  }
}
