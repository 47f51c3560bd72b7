# Converted from wordpress. Review the settings that are marked with comments.

variable "DB_PASSWORD" {
  sensitive = true
}

variable "WP_TAG" {
  default = "6.8"
}

job "shop" {
  task "db" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "mysql:8.4"

    # port 3306 is published on the node so that other tasks can connect to it
    port "mysql" {
      static = 3306
      to     = 3306
    }

    env {
      MYSQL_DATABASE             = "wordpress"
      MYSQL_USER                 = "wordpress"
      MYSQL_PASSWORD             = var.DB_PASSWORD
      MYSQL_RANDOM_ROOT_PASSWORD = "1"
    }

    # memory: the default limit is 128 MiB
    resources {}

    volume "db" {
      destination = "/var/lib/mysql"
    }
  }

  task "wordpress" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "wordpress:${var.WP_TAG}-apache"

    port "http" {
      static = 8080
      to     = 80
    }

    env {
      # Cube does not resolve the service name db; use port 3306 at ${node.address} if both tasks run on the same
      # node; otherwise, use the address of the node that runs db
      WORDPRESS_DB_HOST     = "db:3306"
      WORDPRESS_DB_USER     = "wordpress"
      WORDPRESS_DB_PASSWORD = var.DB_PASSWORD
      WORDPRESS_DB_NAME     = "wordpress"
    }

    # memory: the default limit is 128 MiB
    resources {}

    volume "wordpress" {
      destination = "/var/www/html"
    }

    depends_on "db" {
      condition = "running"
    }
  }
}
