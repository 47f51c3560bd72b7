# Converted from parameterized. Review the settings that are marked with comments.

job "transcode" {
  type = "batch"

  parameterized {
    payload       = "required"
    meta_required = ["profile"]
  }

  task "ffmpeg" {
    # converted to raw_exec, which does not isolate the process; build an image and use the docker driver
    driver  = "raw_exec"
    command = "/usr/bin/ffmpeg"
    args    = ["-i", "local/in.mp4", "-preset", "${CUBE_META_profile}"]

    resources {
      # Nomad's default
      memory = 300
    }

    # the payload is not written to local/; CUBE_PAYLOAD_FILE contains its path; use ${CUBE_PAYLOAD_FILE} in args
    # and env
    dispatch_payload {
      file = "in.mp4"
    }
  }
}
