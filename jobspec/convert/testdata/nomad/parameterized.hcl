# Converted from parameterized. Review the settings that are marked with comments.

job "transcode" {
  type = "batch"

  parameterized {
    payload       = "required"
    meta_required = ["profile"]
  }

  task "ffmpeg" {
    driver  = "exec"
    command = "/usr/bin/ffmpeg"
    args    = ["-i", "/artifacts/ffmpeg/in.mp4", "-preset", "${CUBE_META_profile}"]

    # a URL requires a SHA-256 checksum; put a copy next to the task file, or use the URL with sha256
    artifact "ffmpeg" {
      source  = "./ffmpeg.tar.gz"
      extract = true
    }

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
