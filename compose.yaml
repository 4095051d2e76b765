# One server that keeps its data: KVASIR_PASSWORD=... docker compose up. See docs/guides/containers.md.
services:
  kvasir:
    build: .
    image: kvasir:0.11.0
    command: [--maxmemory, 1gb]
    environment:
      KVASIR_PASSWORD: ${KVASIR_PASSWORD:?Set KVASIR_PASSWORD in the environment or in .env}
    # Other services connect to kvasir:6379 and scrape kvasir:9121. These ports are for the host only.
    ports:
      - 127.0.0.1:6379:6379
      - 127.0.0.1:9121:9121
    volumes:
      - data:/data
      # For the files of "kvasir import" and other tools.
      - /tmp
    # Passes on a stop that arrives before Node has started.
    init: true
    restart: unless-stopped
    # The final save takes as long as the data requires. The default kills the server after 10 s.
    stop_grace_period: 10m
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]

volumes:
  data:
