# Converted from ending. Review the settings that are marked with comments.

job "shop" {
  task "web" {
    image = "shop/web:1"

    # memory: the default limit is 512 MiB
    resources {}
  }
}
