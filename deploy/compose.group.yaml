# A group of three: KVASIR_PASSWORD=... KVASIR_BUS_PASSWORD=... docker compose -f deploy/compose.group.yaml up.
# See docs/guides/group.md.
# Other services connect to kvasir:6380, which leads to the primary, or use the three nodes as Sentinels for "main".
name: kvasir-group

x-node: &node
  build: ..
  image: kvasir:0.11.0
  command:
    - --failover-group
    - main
    - --failover-peers
    - kvasir-a:6379
    - kvasir-b:6379
    - kvasir-c:6379
    - --failover-port
    - '6380'
    # A container's address vanishes with it, so only this timeout shows a crash.
    - --cluster-node-timeout
    - '5000'
    # A change of users on one node reaches all. KVASIR_PASSWORD only supplies the first password.
    - --shared-users
    - 'yes'
    - --maxmemory
    - 1gb
  environment:
    KVASIR_PASSWORD: ${KVASIR_PASSWORD:?Set KVASIR_PASSWORD in the environment or in .env}
    KVASIR_BUS_PASSWORD: ${KVASIR_BUS_PASSWORD:?Set KVASIR_BUS_PASSWORD to a second long random password. To upgrade a running group, see CHANGELOG.md}
  networks:
    default:
      aliases: [kvasir]
  # Passes on a stop that arrives before Node has started.
  init: true
  restart: unless-stopped
  # The final save takes as long as the data requires. The default kills the server after 10 s.
  stop_grace_period: 10m
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

# /tmp is for the files of "kvasir import" and other tools.
services:
  kvasir-a:
    <<: *node
    volumes: ['data-a:/data', /tmp]
    # For the host only.
    ports: ['127.0.0.1:6379:6380', '127.0.0.1:9121:9121']
  kvasir-b:
    <<: *node
    volumes: ['data-b:/data', /tmp]
  kvasir-c:
    <<: *node
    volumes: ['data-c:/data', /tmp]

# Compose would read a name of one letter as a Windows drive.
volumes:
  data-a:
  data-b:
  data-c:
