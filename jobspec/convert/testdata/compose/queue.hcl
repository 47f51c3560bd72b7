# Converted from queue. Review the settings that are marked with comments.

job "shop" {
  task "rabbitmq" {
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "rabbitmq:4-management"

    port "amqp" {
      static = 5672
      to     = 5672
    }

    port "port-15672" {
      static = 15672
      to     = 15672
    }

    # memory: the default limit is 128 MiB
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
    # ${node.address} only reaches tasks on the same node. If you have several nodes,
    # uncomment this constraint in every task that has it, and enter the same node name.
    # constraint {
    #   attribute = "node.name"
    #   value     = "NODE"
    # }

    image = "shop/consumer:9"

    env {
      # Cube does not resolve the service name rabbitmq; use port 5672 at ${node.address} if both tasks run on the
      # same node; otherwise, use the address of the node that runs rabbitmq
      BROKER_HOST = "rabbitmq"
      # Cube does not resolve the service name rabbitmq; use port 5672 at ${node.address} if both tasks run on the
      # same node; otherwise, use the address of the node that runs rabbitmq
      BROKER_URL    = "amqp://guest:guest@rabbitmq:5672/"
      CONSUMER_NAME = "consumer:1"
    }

    # memory: the default limit is 128 MiB
    resources {}

    depends_on "rabbitmq" {}

    config {
      tmpfs = ["/cache"]
    }
  }
}
