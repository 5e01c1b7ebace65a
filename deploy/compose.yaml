# ScyllaDB and a cluster of three nodes on one machine: docker compose -f deploy/compose.yaml up --build
#
# All three serve, each owns a third of the shards, any of them answers for any customer. Try `docker compose kill n2` and watch
# `docker compose exec n1 rapport cluster status`: the others have its shards after about three seconds.
services:
  scylla:
    image: scylladb/scylla:2026.1
    command: --smp 1 --memory 1G --overprovisioned 1 --developer-mode 1
    volumes: [scylla:/var/lib/scylla]
    healthcheck:
      test: ["CMD-SHELL", "cqlsh -e 'SELECT now() FROM system.local' || exit 1"]
      interval: 5s
      timeout: 5s
      retries: 40

  migrate:
    build: {context: .., dockerfile: deploy/Dockerfile}
    command: store migrate --scylla scylla:9042 --keyspace rapport --replicas 1
    depends_on: {scylla: {condition: service_healthy}}

  certificates:
    build: {context: .., dockerfile: deploy/Dockerfile, target: certificates}
    command: [n1=n1, n2=n2, n3=n3]
    # No node mounts the authority: whoever has its key can make a node.
    volumes: [authority:/authority, certificates:/certificates]

  journal-key:
    build: {context: .., dockerfile: deploy/Dockerfile, target: certificates}
    entrypoint: [sh, -ec, "umask 277; [ -s key ] || openssl rand -hex 32 > key; chown 999 key"]
    working_dir: /journal-key
    volumes: [journal-key:/journal-key]

  # All nodes have the same command. The node that --join names first founds the cluster. Later any of them lets others in, and it
  # makes no difference which runs first. The cluster begins with the playbook of --playbook, and goes on with what was applied since.
  n1: &node
    build: {context: .., dockerfile: deploy/Dockerfile}
    hostname: n1
    command: >-
      node --store scylla --scylla scylla:9042 --keyspace rapport --join n1:7080,n2:7080,n3:7080
      --playbook /usr/share/rapport/playbooks/telco
    environment: &settings
      RAPPORT_NODE_ID: n1
      RAPPORT_PEER: 0.0.0.0:7080
      RAPPORT_PEER_ADDRESS: n1:7080
      RAPPORT_PEER_TLS_AUTHORITY: /certificates/authority.pem
      RAPPORT_PEER_TLS_CERTIFICATE: /certificates/n1.pem
      RAPPORT_PEER_TLS_KEY: /certificates/n1.key
      # The first node writes it, the others and all commands read it.
      RAPPORT_ADMIN_TOKEN_FILE: /admin/token
      RAPPORT_JOURNAL_KEY_FILE: /journal-key/key
      RAPPORT_ALLOWED_PATHS: /var/lib/rapport-journal
      RAPPORT_AUTO_REJOIN: "true"
    restart: always
    stop_grace_period: 45s
    ports: ["8081:8080"]
    volumes: [n1:/var/lib/rapport, certificates:/certificates:ro, admin:/admin, journal-key:/journal-key:ro, journal:/var/lib/rapport-journal]
    depends_on:
      migrate: {condition: service_completed_successfully}
      certificates: {condition: service_completed_successfully}
      journal-key: {condition: service_completed_successfully}

  n2:
    <<: *node
    hostname: n2
    environment:
      <<: *settings
      RAPPORT_NODE_ID: n2
      RAPPORT_PEER_ADDRESS: n2:7080
      RAPPORT_PEER_TLS_CERTIFICATE: /certificates/n2.pem
      RAPPORT_PEER_TLS_KEY: /certificates/n2.key
    ports: ["8082:8080"]
    volumes: [n2:/var/lib/rapport, certificates:/certificates:ro, admin:/admin, journal-key:/journal-key:ro, journal:/var/lib/rapport-journal]

  n3:
    <<: *node
    hostname: n3
    environment:
      <<: *settings
      RAPPORT_NODE_ID: n3
      RAPPORT_PEER_ADDRESS: n3:7080
      RAPPORT_PEER_TLS_CERTIFICATE: /certificates/n3.pem
      RAPPORT_PEER_TLS_KEY: /certificates/n3.key
    ports: ["8083:8080"]
    volumes: [n3:/var/lib/rapport, certificates:/certificates:ro, admin:/admin, journal-key:/journal-key:ro, journal:/var/lib/rapport-journal]

volumes: {scylla: {}, authority: {}, certificates: {}, admin: {}, journal-key: {}, journal: {}, n1: {}, n2: {}, n3: {}}
