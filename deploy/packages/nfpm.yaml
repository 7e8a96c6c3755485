# Read by scripts/packages.sh, which sets the variables and builds the files.
name: ha
arch: ${GOARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: database
maintainer: the maintainers of ha <maintainers@ha.invalid>
license: none chosen yet
description: |
  keeps MySQL available
  An agent runs next to each mysqld. The agents agree on a primary and replace it
  within a fraction of a second when it fails. No acknowledged transaction is lost.

# Not a dependency: a witness has no mysqld, and MySQL packages have various names.
suggests: [mysql-server, mariadb-server, mariadb-backup]

contents:
  - { src: files/ha, dst: /usr/bin/ha, file_info: { mode: 0755 } }
  - { src: "packaged/*.service", dst: /usr/lib/systemd/system/ }
  - { src: packaged/mysqld.conf, dst: /usr/lib/systemd/system/mysql.service.d/ha.conf }
  - { src: packaged/mysqld.conf, dst: /usr/lib/systemd/system/mysqld.service.d/ha.conf }
  - { src: packaged/mysqld.conf, dst: /usr/lib/systemd/system/mariadb.service.d/ha.conf }
  - { src: packaged/mysqld.conf, dst: /usr/lib/systemd/system/mariadb.socket.d/ha.conf }
  - { src: packaged/generator.sh, dst: /usr/lib/systemd/system-generators/ha-generator, file_info: { mode: 0755 } }
  - { src: packaged/needrestart.conf, dst: /etc/needrestart/conf.d/ha.conf, packager: deb }
  - { src: files/deploy/packages/dpkg.cfg, dst: /etc/dpkg/dpkg.cfg.d/ha, packager: deb }
  - { src: files/ha.toml.example, dst: /etc/ha/ha.toml.example, type: config|noreplace }
  - { dst: /etc/ha, type: dir, file_info: { mode: 0755 } }

  - { src: "packaged/man/*.1.gz", dst: /usr/share/man/man1/ }
  - { src: "packaged/man/*.5.gz", dst: /usr/share/man/man5/ }
  - { src: files/completion/ha.bash, dst: /usr/share/bash-completion/completions/ha }
  - { src: files/completion/ha.fish, dst: /usr/share/fish/vendor_completions.d/ha.fish }
  - { src: files/completion/ha.zsh, dst: /usr/share/zsh/vendor-completions/_ha, packager: deb }
  - { src: files/completion/ha.zsh, dst: /usr/share/zsh/site-functions/_ha, packager: rpm }

  - { src: files/docs, dst: /usr/share/doc/ha/docs, type: tree }
  - { src: files/README.md, dst: /usr/share/doc/ha/README.md }
  - { src: files/CHANGELOG.md, dst: /usr/share/doc/ha/CHANGELOG.md }
  - { src: files/NOTICE, dst: /usr/share/doc/ha/copyright }
  - { src: files/deploy/prometheus/alerts.yml, dst: /usr/share/doc/ha/examples/alerts.yml }
  - { src: files/deploy/grafana/ha.json, dst: /usr/share/doc/ha/examples/grafana.json }

scripts:
  postinstall: packaged/postinstall.sh
  preremove: packaged/preremove.sh
  postremove: packaged/postremove.sh

deb:
  compression: xz
rpm:
  summary: keeps MySQL available
  compression: xz
  buildhost: localhost
