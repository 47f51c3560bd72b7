# Converted from queue. Review the settings that are marked with comments.

job "shop" {
  task "rabbitmq" {
    image = "rabbitmq:4-management"

    port "amqp" {
      static = 5672
      to     = 5672
      public = true
    }

    port "port-15672" {
      static = 15672
      to     = 15672
      public = true
    }

    # memory: the default limit is 512 MiB
    resources {}

    check "health" {
      type                     = "exec"
      command                  = ["/bin/sh", "-c", "rabbitmq-diagnostics -q ping"]
      interval                 = "10s"
      timeout                  = "5s"
      failures_before_critical = 5
    }

    config {
      hostname = "rabbit"
    }
  }

  # ./data at /data is not mounted; add the files to the image, or add the directory to the node's configuration
  # and use a volume block
  task "consumer" {
    image = "shop/consumer:9"

    env {
      BROKER_HOST   = "rabbitmq"
      BROKER_URL    = "amqp://guest:guest@rabbitmq:5672/"
      CONSUMER_NAME = "consumer:1"
    }

    # memory: the default limit is 512 MiB
    resources {}

    depends_on "rabbitmq" {}

    config {
      tmpfs = ["/cache"]
    }
  }
}
