# One Leeward node. Use the same file on each host. docs/start/compose.md has the steps.
name: leeward

services:
  leeward:
    image: leeward # built from the source, or loaded from a release
    pull_policy: never # it is in no registry
    build: {context: ../.., pull: true} # the newest Go image has the newest certificate authorities, too
    restart: unless-stopped
    stop_grace_period: 60s # longer than process.grace
    logging: {driver: local} # rotates the log

    # Leeward sees the addresses of its clients, and opens port 53 only on the host's own, beside systemd-resolved.
    network_mode: host

    # There, Docker lets only root open port 53. The server changes to the user leeward (10053) before it opens a port
    # or reads a zone, and keeps only NET_BIND_SERVICE.
    user: root
    cap_drop: [ALL]
    cap_add:
      - NET_BIND_SERVICE
      - SETUID # to change the user
      - SETGID
      - CHOWN # for commands such as init and add, which write the configuration
      - DAC_OVERRIDE
      - FOWNER
      - KILL # lets the init process of Docker, if you enable it, pass signals to the server
    security_opt: ["no-new-privileges:true"]

    read_only: true
    tmpfs: [/tmp] # commands try their changes there
    volumes:
      - ./config:/etc/leeward:z # configuration, keys and zone files; z is for SELinux
      - state:/var/lib/leeward

volumes:
  state:
