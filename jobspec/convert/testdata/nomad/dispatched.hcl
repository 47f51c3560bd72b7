# Converted from dispatched. Review the settings that are marked with comments.

job "report" {
  type = "batch"

  parameterized {
    meta_required = ["day_of_week"]
    meta_optional = ["DAY", "size"]
  }

  task "report" {
    image = "report:1"
    args  = ["${CUBE_META_size}", "${CUBE_META_size}", "$${NOMAD_META_other}"]

    resources {
      # Nomad's default
      memory = 300
    }

    # the payload is not written to local/; CUBE_PAYLOAD_FILE contains its path; use ${CUBE_PAYLOAD_FILE} in args
    # and env
    dispatch_payload {
      file = "in.json"
    }
  }
}
