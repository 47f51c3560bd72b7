# A scheduler of your own, and the job that does its work.
#
#   go mod tidy && CGO_ENABLED=0 go build
#   cube run scheduler.hcl
#   cube task runs piece

variable "pieces" { default = 100 }

task "scheduler" {
  type = "batch"
  args = ["-job", "piece", "-pieces", var.pieces]

  build {}
  api { role = "ci" }
}

task "piece" {
  type = "batch"
  args = ["-work", "${CUBE_META_piece}"]

  build {}
  parameterized {
    meta_required = ["piece"]
    parallel      = 8
    keep          = 1000 # The runs are the scheduler's memory, so keep them all.
  }
}
