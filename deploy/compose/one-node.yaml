# One server for development:  docker compose -f deploy/compose/one-node.yaml up --wait
name: metaq

services:
  metaq:
    image: ${METAQ_IMAGE:-metaq:1.0.0}
    restart: unless-stopped
    stop_grace_period: 30s
    environment:
      METAQ_ALLOW_ANONYMOUS: "true" # the ports are published on loopback only
      # Clients on the host come through these ports, and are told 127.0.0.1. Other containers use metaq:9876 and metaq:9092.
      METAQ_EXTERNAL_PORTS: nameserver=19876,kafka=19092
      METAQ_ADVERTISE: 127.0.0.1
      METAQ_TLS_SELF_SIGNED: "true" # most clients for gRPC use TLS by default
      METAQ_HTTP_HOSTS: metaq
      METAQ_KAFKA_PORT: "9092"
      METAQ_AMQP_PORT: "5672"
      METAQ_STOMP_PORT: "61613"
    ports:
      - 127.0.0.1:9876:19876  # name server and console
      - 127.0.0.1:10909:10909 # VIP channel
      - 127.0.0.1:10911:10911 # broker
      - 127.0.0.1:8080:8080   # HTTP
      - 127.0.0.1:8081:8081   # gRPC
      - 127.0.0.1:9092:19092  # Kafka
      - 127.0.0.1:5672:5672   # AMQP
      - 127.0.0.1:61613:61613 # STOMP
    volumes:
      - data:/data

volumes:
  data:
