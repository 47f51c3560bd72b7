# Converted from images. Review the settings that are marked with comments.

job "shop" {
  task "shared" {
    # no image is specified; set the image name here
    image = "shop-shared"

    port "http" {
      static = 8080
      to     = 80
      public = true
    }

    # memory: the default limit is 512 MiB
    resources {}
  }

  task "typo" {
    # set the image name here
    image = "shop-typo"

    env {
      COLOUR = "green"
    }

    # memory: the default limit is 512 MiB
    resources {}
  }
}
