# A jar from your computer, on the node's Java.
#
#   cube run api.hcl

task "api" {
  driver = "java"

  artifact "api.jar" { source = "./api.jar" }

  config {
    jar         = "api.jar"
    jvm_options = ["-Dserver.port=${CUBE_PORT_http}"]
  }

  resources { memory = 256 } # the heap gets 192 MiB

  port "http" {}
  route "main" { host = "api.localhost" }

  check "up" {
    type = "http"
    path = "/"
  }
}
