task "nightly" {
  type  = "batch"
  image = "alpine:3"
  args  = ["echo", "Good night"]

  # Every day at 03:00 UTC.
  periodic { crons = ["0 3 * * *"] }
}
