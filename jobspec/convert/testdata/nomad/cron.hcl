# Converted from cron. Review the settings that are marked with comments.

job "report" {
  type = "batch"

  periodic {
    crons = ["@daily"]
    # Nomad's default
    prohibit_overlap = false
  }

  task "report" {
    image = "report:1"

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
