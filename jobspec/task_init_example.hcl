# A task runs one or more instances of an image.
#
#   cube task run web.hcl       start it, or update it after editing this file
#   cube task status web        show its instances
#   cube task logs web -f       follow its logs
#   cube task stop web          stop it

variable "image" {
  description = "Image to run. To override it: cube task run -var image=nginx:alpine web.hcl"
  default     = "nginx:1.29"
}

task "web" {
  image = var.image
  count = 2

  # nginx listens on port 80 in the container. Each instance also gets a free
  # port on its node. "cube task status web" shows the address.
  port "http" {
    to = 80
  }

  # Edge nodes send requests for this host to the healthy instances. With
  # "cube agent -dev", you can open it in a browser without setting up DNS.
  route "web.localhost" {}

  env {
    NODE = "${node.name}" # the node that runs the instance
  }

  resources {
    cpu    = 0.1 # cores
    memory = 64  # MiB
  }

  # Failed instances restart with a backoff. These are the defaults. With
  # mode = "fail" and attempts = 3, Cube gives up after three restarts.
  restart {
    delay     = "1s"
    max_delay = "5m"
  }

  # Instances run on different nodes if possible.
  spread {
    attribute = "node.name"
  }
}
