# Converted from groups. Review the settings that are marked with comments.

job "stack" {
  task "app" {
    image = "app:1"
    count = 2

    port "http" {}

    port "metrics" {
      to = 9100
    }

    resources {
      # Nomad's default
      memory = 300
    }

    volume "app-data" {
      destination = "/data"
      access      = "multi-writer"
    }

    check "app-http" {
      type     = "http"
      port     = "http"
      path     = "/"
      interval = "10s"
      timeout  = "2s"
    }

    sidecar "exporter" {
      image = "exporter:1"

      resources {
        cpu    = 2
        memory = 64
      }
    }
  }

  task "worker-app" {
    image = "app:1"

    resources {
      # Nomad's default
      memory = 300
    }

    meta {
      tier = "worker"
    }
  }

  task "main" {
    driver = "java"

    # the jar must be an artifact; put it next to the task file
    artifact "app.jar" {
      source = "./app.jar"
    }

    resources {
      # Nomad's default
      memory = 300
    }

    config {
      jar = "app.jar"
    }
  }
}
