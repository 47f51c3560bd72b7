# A virtual machine that serves a page. Its image needs cloud-init and BusyBox.
#
#   cube run vm.hcl

variable "emulate" { default = false } # true is slow, but needs no KVM
variable "greeting" { default = "Hello" }

task "vm" {
  driver = "qemu"

  artifact "disk.qcow2" { source = "./disk.qcow2" }

  config {
    disk      = "disk.qcow2"
    emulate   = var.emulate
    user_data = <<-END
      #!/bin/sh
      mkdir -p /srv/www
      echo "${var.greeting}" >/srv/www/index.html
      busybox httpd -h /srv/www
    END
  }

  resources { memory = "1GiB" }

  port "http" { to = 80 }
  route "main" { host = "vm.localhost" }

  # QEMU accepts connections before the guest has booted, so a TCP check would pass too early.
  check "up" {
    type = "http"
    path = "/"
  }
}
