# Converted from gpu. Review the settings that are marked with comments.

variable "UI_PORT" {
  type    = number
  default = 3000
}

job "shop" {
  task "llm" {
    image = "ollama/ollama:0.11.0"

    port "port-11434" {
      static = 11434
      to     = 11434
      public = true
    }

    resources {
      memory = "16GiB"

      device "gpu" {
        count = 2
      }
    }

    constraint {
      attribute = "attr.cpu.arch"
      value     = "amd64"
    }

    config {
      shm_size = "2GiB"
    }
  }

  task "webui" {
    image = "open-webui:0.6"
    # services with profiles are not started by default; set "count", or use 'cube task scale'
    count = 0

    port "http" {
      static = var.UI_PORT
      to     = 8080
      public = true
    }

    env {
      OLLAMA_BASE_URL = "http://llm:11434"
    }

    # memory: the default limit is 512 MiB
    resources {}

    config {
      extra_hosts = ["host.docker.internal:host-gateway", "cache:10.0.0.7"]
    }
  }

  task "trainer" {
    image = "trainer:1"

    # memory: the default limit is 512 MiB
    resources {
      # requesting all devices is not supported; set count
      device "gpu" {}
    }
  }
}
