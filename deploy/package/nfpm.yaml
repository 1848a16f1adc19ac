# The Debian and RPM packages. tools/dist sets the variables.
name: metaq
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The MetaQ project
homepage: https://github.com/metaqio/metaq
license: Apache-2.0
description: |-
  Message broker for clients of RocketMQ, Kafka, AMQP and STOMP
  Name server, broker, console and command line in one static program.
recommends: [ca-certificates]
contents:
  - {src: "${PROGRAM}", dst: /usr/bin/metaq, expand: true, file_info: {mode: 0755}}
  - {src: deploy/package/metaq.service, dst: /usr/lib/systemd/system/metaq.service, file_info: {mode: 0644}}
  - {src: deploy/package/metaq.yaml, dst: /etc/metaq/metaq.yaml, type: config|noreplace, file_info: {mode: 0644}}
  - {src: "${GENERATED}/bash", dst: /usr/share/bash-completion/completions/metaq, expand: true, file_info: {mode: 0644}}
  - {src: "${GENERATED}/fish", dst: /usr/share/fish/vendor_completions.d/metaq.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${GENERATED}/zsh", dst: /usr/share/zsh/vendor-completions/_metaq, packager: deb, expand: true, file_info: {mode: 0644}}
  - {src: "${GENERATED}/zsh", dst: /usr/share/zsh/site-functions/_metaq, packager: rpm, expand: true, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/metaq/copyright, file_info: {mode: 0644}}
  - {src: "${GENERATED}/THIRD_PARTY_LICENSES", dst: /usr/share/doc/metaq/THIRD_PARTY_LICENSES, expand: true, file_info: {mode: 0644}}
scripts:
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove
rpm:
  buildhost: localhost # instead of the name of the machine
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
