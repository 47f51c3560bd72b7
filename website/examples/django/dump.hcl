# Dumps the database of shop.hcl every night, and keeps one dump for each day of the week.
#
#   cube run dump.hcl
#   cube task dispatch shop-dump    # dump now

variable "postgres_image" { default = "postgres:18" }

task "shop-dump" {
  type  = "batch"
  image = var.postgres_image
  args  = ["sh", "-ec", "pg_dump --format custom --file /dumps/partial; mv /dumps/partial /dumps/$(date +%a).dump"]

  max_run_duration = "2h"

  env {
    PGHOST     = "db.shop.cube.internal"
    PGDATABASE = "shop"
    PGUSER     = "postgres"
    PGPASSWORD = secret("shop-db-password")
  }

  volume "dumps" { destination = "/dumps" }
  ephemeral_disk { destination = "/var/lib/postgresql" } # the image's VOLUME

  periodic {
    crons = ["30 2 * * *"]
  }
}
