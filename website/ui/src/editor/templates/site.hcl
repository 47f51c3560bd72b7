task "site" {
  image = "nginx:1.29"
  count = 2

  port "http" { to = 80 }

  # Point this name at your edge nodes. Cube gets the certificate.
  route "www.example.com" {}
}
