variable "image" {
  default = "nginx:1.29"
}

task "hello" {
  image = var.image
  count = 1

  # The program listens on port 80 in its container.
  port "http" {
    to = 80
  }

  resources {
    cpu    = 0.1 # cores
    memory = 64  # MiB
  }
}
