task "nightly" {
  type  = "batch"
  image = "alpine:3"
  args  = ["echo", "Good night"]

  max_run_duration = "1h" # A run that hangs is stopped and reported.

  # Every day at 03:00 UTC.
  periodic { crons = ["0 3 * * *"] }
}
