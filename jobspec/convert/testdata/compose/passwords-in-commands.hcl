# Converted from passwords-in-commands. Review the settings that are marked with comments.

variable "TAG" {
  env_file  = ".env"
  sensitive = false
}

# the value in .env is not used, because it looks like a secret, and Cube can only keep it secret in env; only
# use it in env, where 'sh -c' can read it, or set it with -var to store it unencrypted
variable "REDIS_PW" {}

# the value in .env is not used, because it looks like a secret, and Cube can only keep it secret in env; only
# use it in env, where 'sh -c' can read it, or set it with -var to store it unencrypted
variable "PGPASSWORD" {}

# the value in .env is not used, because it looks like a secret, and Cube can only keep it secret in env; only
# use it in env, where 'sh -c' can read it, or set it with -var to store it unencrypted
variable "MASTER_KEY" {}

# the value in .env is not used, because it looks like a secret, and Cube can only keep it secret in env; only
# use it in env, where 'sh -c' can read it, or set it with -var to store it unencrypted
variable "MYSQL_PWD" {}

variable "SESAME" {
  env_file = ".env"
  # the value in .env is used outside env, so it is stored unencrypted; if it is a secret, only use it in env
  sensitive = false
}

job "shop" {
  task "db" {
    image = "shop/db:${var.TAG}"
    args  = shellwords("serve ${var.REDIS_PW} ${var.PGPASSWORD} ${var.MASTER_KEY} ${var.MYSQL_PWD} ${var.SESAME}")

    # memory: the default limit is 512 MiB
    resources {}
  }
}
