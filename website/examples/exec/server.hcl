# A Linux program from your computer, in a sandbox.
#
#   GOOS=linux CGO_ENABLED=0 go build -o server . && cube run server.hcl

task "server" {
  driver  = "exec"
  command = "/artifacts/server"
  args    = ["-listen", ":${CUBE_PORT_http}"]

  artifact "server" { source = "./server" }

  port "http" {}
  route "main" { host = "server.localhost" }

  check "up" {
    type = "http"
    path = "/"
  }
}
