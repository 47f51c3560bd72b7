# Converted from launches. Review the settings that are marked with comments.

job "report" {
  type = "batch"

  periodic {
    crons            = ["30 2 * * *", "15 3 * * *", "@daily", "0 0 1-31/2 * 1", "0 0 */2 * *"]
    time_zone        = "Europe/Berlin"
    prohibit_overlap = true
  }

  task "report" {
    image = "report:1"
    args  = ["$${NOMAD_META_DAY}"]

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
