# Converted from lastday. Review the settings that are marked with comments.

job "report" {
  type = "batch"

  task "report" {
    image = "report:1"

    resources {
      # Nomad's default
      memory = 300
    }
  }
}
