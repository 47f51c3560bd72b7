# The definition of the deb, rpm and apk packages. Paths are relative to this directory.
name: cube
arch: ${ARCH}
version: ${VERSION}
section: admin
maintainer: Cube maintainers
description: Runs containers on your machines and keeps them running
recommends: [restic] # for the backups of volumes
rpm:
  buildhost: localhost # The real host name would make the package differ between machines.

contents:
  - {src: "${BINARY}", dst: /usr/bin/cube, expand: true, file_info: {mode: 0755}}
  - {dst: /etc/cube, type: dir, file_info: {mode: 0755}}
  - {src: cube.hcl, dst: /etc/cube/cube.hcl, type: config|noreplace, file_info: {mode: 0644}}
  - {src: "${NOTICES}", dst: /usr/share/cube/THIRD-PARTY-NOTICES.txt, expand: true, file_info: {mode: 0644}}
  - {src: cube.openrc, dst: /etc/init.d/cube, packager: apk, file_info: {mode: 0755}}

# Alpine uses OpenRC instead of systemd, so the apk has no unit and no package scripts.
overrides:
  deb: &systemd
    contents:
      - {src: "${BINARY}", dst: /usr/bin/cube, expand: true, file_info: {mode: 0755}}
      - {dst: /etc/cube, type: dir, file_info: {mode: 0755}}
      - {src: cube.hcl, dst: /etc/cube/cube.hcl, type: config|noreplace, file_info: {mode: 0644}}
      - {src: cube.service, dst: /usr/lib/systemd/system/cube.service, file_info: {mode: 0644}}
      - {src: docker.conf, dst: /usr/lib/systemd/system/docker.service.d/cube.conf, file_info: {mode: 0644}}
      - {src: sysusers.conf, dst: /usr/lib/sysusers.d/cube.conf, file_info: {mode: 0644}}
      - {dst: /usr/share/cube, type: dir, file_info: {mode: 0755}}
      - {src: server-only.conf, dst: /usr/share/cube/server-only.conf, file_info: {mode: 0644}}
      - {src: server-only.hcl, dst: /usr/share/cube/server-only.hcl, file_info: {mode: 0644}}
      - {src: "${NOTICES}", dst: /usr/share/cube/THIRD-PARTY-NOTICES.txt, expand: true, file_info: {mode: 0644}}
    scripts:
      preinstall: preinstall.sh
      postinstall: postinstall.sh
      preremove: preremove.sh
      postremove: postremove.sh
  rpm: *systemd
