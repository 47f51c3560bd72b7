# Converted from system. Review the settings that are marked with comments.

job "agent" {
  type = "system"

  task "agent" {
    driver  = "raw_exec"
    command = "/usr/local/bin/agent"
    args    = ["--listen=${CUBE_ADDR_metrics}"]

    port "metrics" {
      static = 9100
      public = true
    }

    resources {
      # 50 MHz, at 2500 MHz per core
      cpu = 0.02
      # Nomad's default
      memory = 300
    }
  }
}
