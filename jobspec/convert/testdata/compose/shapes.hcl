# Converted from shapes. Review the settings that are marked with comments.

variable "HTTPS_PORT" {
  type    = number
  default = 8443
}

variable "API_PORT" {
  type = number
}

variable "ADMIN_PORT" {
  type = number
}

variable "SITE" {
  default = "main"
}

variable "API_KEY" {}

job "shop" {
  # ./config/web at /etc/web is not mounted; add the files to the image, or add the directory to the node's
  # configuration and use a volume block
  task "web" {
    image = "shop/web:1"

    port "http" {
      to     = 80
      public = true
    }

    port "https" {
      static = var.HTTPS_PORT
      to     = 443
      public = true
    }

    port "port-9000" {
      to     = 9000
      public = true
    }

    port "http-2" {
      static = var.API_PORT
      to     = 8080
      public = true
    }

    port "port-8081" {
      static = var.ADMIN_PORT
      to     = 8081
      public = true
    }

    port "port-53-udp" {
      to       = 53
      protocol = "udp"
    }

    port "port-9100" {
      to = 9100
    }

    port "port-9101" {
      to = 9101
    }

    # memory: the default limit is 512 MiB
    resources {}

    volume "web-data" {
      destination = "/srv/${var.SITE}"
    }

    volume "assets" {
      destination = "/srv/assets"
    }

    check "health" {
      type    = "exec"
      command = ["/bin/sh", "-c", "curl -sSfL --head -o /dev/null -H \"Authorization: Bearer ${var.API_KEY}\" http://localhost:80/health"]
    }

    config {
      tmpfs = ["/run/web:size=64m,mode=01777"]
    }
  }

  task "worker" {
    # no image is specified; set the image name here
    image = "shop-worker"

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "cron" {
    image = "shop/cron:1"

    # memory: the default limit is 512 MiB
    resources {}
  }
}
