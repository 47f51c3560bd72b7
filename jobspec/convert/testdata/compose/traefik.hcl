# Converted from traefik. Review the settings that are marked with comments.

job "shop" {
  # /var/run/docker.sock at /var/run/docker.sock is not mounted; add the files to the image, or add the directory
  # to the node's configuration and use a volume block
  # Cube's edge nodes serve routes on ports 80 and 443; remove this task once all of its routers have been
  # converted to routes
  task "traefik" {
    image   = "traefik:v3.5"
    command = "--providers.docker=true"
    args    = ["--entrypoints.web.address=:80"]

    # edge nodes use port 80 themselves, so the task can't run on them; to serve HTTP through the edge, remove
    # "static" and add a route
    port "http" {
      static = 80
      to     = 80
      public = true
    }

    # Compose publishes this port on 127.0.0.1 only, so it stays private to the cluster
    port "http-2" {
      static = 8080
      to     = 8080
      public = false
    }

    # Compose publishes this port on ::1 only, so it stays private to the cluster
    port "https" {
      static = 8443
      to     = 443
      public = false
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "whoami" {
    image = "traefik/whoami"
    count = 3

    port "http" {
      to = 80
    }

    route "whoami.localhost" {
      port = "http"
    }

    # memory: the default limit is 512 MiB
    resources {}
  }
}
