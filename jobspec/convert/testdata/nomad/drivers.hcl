# Converted from drivers. Review the settings that are marked with comments.

variable "version" {
  default = "1.2"
}

job "drivers" {
  task "server" {
    driver  = "exec"
    command = "/artifacts/server/bin/server"
    args    = ["-listen", ":${CUBE_PORT_http}", "-mode", "local", "-geo=/artifacts/geo.db"]

    port "http" {}

    artifact "server" {
      source  = "https://example.org/server-${var.version}.tar.gz"
      sha256  = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
      extract = true
    }

    # nodes only download from HTTP URLs that need no login; put a copy next to the task file
    artifact "geo.db" {
      source = "./geo.db"
    }

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "api" {
    driver = "java"
    args   = ["serve"]

    artifact "api.jar" {
      source = "https://example.org/latest?os=linux"
      sha256 = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
    }

    resources {
      # Nomad's default
      memory = 300
    }

    config {
      jar = "api.jar"
      # local/ doesn't exist in Cube; use the path of an artifact, a template or a volume
      jvm_options = ["-Xms64m", "-Dconfig=local/api.conf"]
    }
  }

  task "worker" {
    driver = "java"

    # a URL requires a SHA-256 checksum; put a copy next to the task file, or use the URL with sha256
    artifact "worker.jar" {
      source = "./worker.jar"
    }

    # a URL requires a SHA-256 checksum; put a copy next to the task file, or use the URL with sha256
    artifact "lib" {
      source  = "./lib.zip"
      extract = true
    }

    resources {
      # Nomad's default
      memory = 300
    }

    config {
      class      = "org.example.Worker"
      class_path = ["lib/*", "worker.jar"]
    }
  }

  task "vm" {
    driver = "qemu"

    port "ssh" {
      to = 22
    }

    # a URL requires a SHA-256 checksum; put a copy next to the task file, or use the URL with sha256
    artifact "linux.img" {
      source = "./linux.img"
    }

    resources {
      # raised, because QEMU's own memory now counts
      memory = 256
    }

    config {
      disk = "linux.img"
    }
  }

  task "script" {
    driver  = "raw_exec"
    command = "${CUBE_ARTIFACTS_DIR}/run.sh"

    # a URL requires a SHA-256 checksum; put a copy next to the task file, or use the URL with sha256
    artifact "run.sh" {
      source = "./run.sh"
    }

    resources {
      # Nomad's default
      memory = 300
    }
  }

  task "guarded" {
    image = "nginx"

    resources {
      # Nomad's default
      memory = 300
    }

    config {
      runtime = "runsc"
    }
  }
}
