# The Debian package and the rpm, for nfpm. packaging/release runs it at the top of the repository. It adds version,
# architecture, time, maintainer, changelog and the list of files: see packages.go there.
name: leeward
release: 1
section: net
priority: optional
license: Apache-2.0
disable_globbing: true
description: |-
  authoritative DNS server that moves traffic away from outages
  Leeward serves plain zone files from nodes in many colos. The nodes probe each
  other's uplinks and agree which colo, uplink or upstream has failed. Clients
  get the addresses of the nearest healthy colo, with short TTLs, so that they
  leave a failing one within seconds.

  Without colos it is a plain authoritative server with zone transfers, NOTIFY,
  TSIG and catalog zones.

deb:
  compression: gzip:6

rpm:
  summary: Authoritative DNS server that moves traffic away from outages
  group: System Environment/Daemons
  buildhost: reproducible # the default is the name of this machine
  compression: gzip:6
  requires:
    post: [/bin/sh, coreutils, shadow-utils, util-linux]

overrides:
  deb:
    depends: [adduser]
    recommends: [ca-certificates]
    suggests: [bind9-dnsutils]
    scripts:
      postinstall: packaging/debian/scripts/postinst
      preremove: packaging/debian/scripts/prerm
      postremove: packaging/debian/scripts/postrm
  rpm:
    depends: [ca-certificates]
    suggests: [bind-utils]
    scripts:
      postinstall: packaging/rpm/scripts/post
      preremove: packaging/rpm/scripts/preun
      postremove: packaging/rpm/scripts/postun
