task "api" {
  image = "shop/api:7"
  port "grpc" { to = 9000 }
  route "api.example.com" { protocol = "h2c" }
}

task "shop" {
  image = "shop/shop:7"
  port "http" { to = 80 }
  update { canary = 1 }

  route "example.com/shop" {
    strip   = true
    sticky  = true
    canary  = "5%"
    headers = { "Strict-Transport-Security" = "max-age=31536000" }
  }
  route "www.example.com" { redirect = "https://example.com" }
}

task "mqtt" {
  image = "mosquitto:2"
  port "mqtt" { to = 1883 }
  expose "1883" {
    proxy_protocol = true
    from           = ["10.0.0.0/8"]
  }
}

task "dns" {
  image = "unbound:1"
  port "tcp" { static = 5353 }
  port "udp" {
    static   = 5353
    protocol = "udp"
  }
  check "up" { type = "tcp" }
  expose "53" { port = "udp" }
  expose "53" { port = "tcp" }
}
