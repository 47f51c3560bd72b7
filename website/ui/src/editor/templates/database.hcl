task "db" {
  image = "postgres:18"

  # Set this secret first, on the Secrets page.
  env = { POSTGRES_PASSWORD = secret("db-password") }

  resources { memory = 512 }
  port "sql" { to = 5432 }

  volume "db-data" {
    destination = "/var/lib/postgresql"
  }
}
