# Three nodes on one machine, to try fail-over. The name servers are 127.0.0.1:9876;127.0.0.1:9877;127.0.0.1:9878.
#   export METAQ_CLUSTER_SECRET=$(openssl rand -hex 32)
#   docker compose -f deploy/compose/three-nodes.yaml up --wait
name: metaq-cluster

x-node: &node
  image: ${METAQ_IMAGE:-metaq:1.0.0}
  restart: unless-stopped
  stop_grace_period: 30s

x-settings: &settings
  METAQ_JOIN: metaq-1:10911,metaq-2:10911,metaq-3:10911
  METAQ_CLUSTER_SECRET: ${METAQ_CLUSTER_SECRET:?set it to a long random text}
  METAQ_ALLOW_ANONYMOUS: "true" # the ports are published on loopback only
  METAQ_TLS_SELF_SIGNED: "true" # most clients for gRPC use TLS by default
  METAQ_KAFKA_PORT: "9092"
  METAQ_AMQP_PORT: "5672"
  METAQ_STOMP_PORT: "61613"
  METAQ_EXTERNAL_PORTS: nameserver=19876,kafka=19092

# Each node publishes its name server, its ports for gRPC, Kafka, AMQP and STOMP, and one port for each of the three shards.
# Clients on the host come through the external ports, and are told METAQ_ADVERTISE. Other containers use metaq-1:9876, metaq-1:9092 and so on.
services:
  metaq-1:
    <<: *node
    environment: {<<: *settings, METAQ_ADVERTISE: "broker=127.0.0.1:10911,kafka=127.0.0.1:9092"}
    ports: ["127.0.0.1:9876:19876", "127.0.0.1:8081:8081", "127.0.0.1:9092:19092", "127.0.0.1:5672:5672", "127.0.0.1:61613:61613",
            "127.0.0.1:10911:10911", "127.0.0.1:11011:11011", "127.0.0.1:11111:11111"]
    volumes: ["data-1:/data"]
  metaq-2:
    <<: *node
    environment: {<<: *settings, METAQ_ADVERTISE: "broker=127.0.0.1:10921,kafka=127.0.0.1:9093"}
    ports: ["127.0.0.1:9877:19876", "127.0.0.1:8082:8081", "127.0.0.1:9093:19092", "127.0.0.1:5673:5672", "127.0.0.1:61614:61613",
            "127.0.0.1:10921:10911", "127.0.0.1:11021:11011", "127.0.0.1:11121:11111"]
    volumes: ["data-2:/data"]
  metaq-3:
    <<: *node
    environment: {<<: *settings, METAQ_ADVERTISE: "broker=127.0.0.1:10931,kafka=127.0.0.1:9094"}
    ports: ["127.0.0.1:9878:19876", "127.0.0.1:8083:8081", "127.0.0.1:9094:19092", "127.0.0.1:5674:5672", "127.0.0.1:61615:61613",
            "127.0.0.1:10931:10911", "127.0.0.1:11031:11011", "127.0.0.1:11131:11111"]
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:
