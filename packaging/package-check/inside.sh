#!/usr/bin/env bash
# The steps of package-check.sh, inside its container: the life of the Debian package, then the tarball on the same data.
set -euo pipefail
[ "$0" = /check/inside.sh ] || { echo "run packaging/package-check.sh instead" >&2 && exit 2; }
trap 'echo "failed in line $LINENO: $BASH_COMMAND"; journalctl --unit thalweg --lines 30 --no-pager' ERR
export HOME=/root
cd /check

step() { echo "== $1"; }
state() { systemctl show thalweg --value --property "$1"; }
has_record() { [ "$(thalweg consume events)" = kept ]; }

# await PROPERTY VALUE
await() {
    for _ in $(seq 600); do
        [ "$(state "$1")" != "$2" ] || return 0
        sleep 0.1
    done
    return 1
}

step "the package installs, and starts nothing"
dpkg --install ./*.deb
[ "$(state ActiveState) $(state UnitFileState)" = "inactive disabled" ]
systemd-analyze verify thalweg.service thalweg-migrate.service thalweg-export.service
man --where thalweg-topic-create

step "the demo runs"
thalweg demo

step "the service serves clients as soon as it has started"
systemctl enable --now thalweg
[ "$(state StatusText)" = "serving clients" ]
thalweg topic create events
echo kept | thalweg produce events

step "the copier's service mirrors a second broker"
thalweg serve --listen 127.0.0.1:9192 --http off --data-dir /tmp/source 2>/dev/null &
source_pid=$!
timeout 60 bash -c 'until thalweg topic create mirrored --broker 127.0.0.1:9192; do sleep 0.1; done'
echo copied | thalweg produce mirrored --broker 127.0.0.1:9192
sed 's/^THALWEG_FROM=.*/THALWEG_FROM=127.0.0.1:9192/' /usr/share/doc/thalweg/examples/migrate.env >/etc/thalweg/migrate.env
systemctl start thalweg-migrate
timeout 60 bash -c 'until thalweg consume mirrored 2>/dev/null | grep copied; do sleep 0.1; done'
systemctl stop thalweg-migrate
[ "$(systemctl show thalweg-migrate --value --property Result)" = success ]
kill "$source_pid"
rm /etc/thalweg/migrate.env

step "the exporter's service keeps a table"
sed 's/^OPTIONS=.*/& --interval 1s/' /usr/share/doc/thalweg/examples/export.env >/etc/thalweg/export.env
systemctl start thalweg-export
timeout 60 bash -c 'until thalweg export status events --to /var/lib/thalweg-export --output json | grep -F \"rows\":1,; do sleep 0.1; done'
systemctl stop thalweg-export
[ "$(systemctl show thalweg-export --value --property Result)" = success ]
rm /etc/thalweg/export.env

step "the boot does not wait for the service, but a shutdown does"
[[ $(state Before) != *multi-user.target* && $(state Before) = *shutdown.target* ]]

step "an upgrade keeps the settings and the running broker"
echo 'rack = "north"' >>/etc/thalweg/broker.toml
pid=$(state MainPID)
dpkg --install ./*.deb
[ "$(state MainPID)" = "$pid" ]
systemctl restart thalweg
grep north <(thalweg cluster status)

step "a killed broker returns"
systemctl kill --signal KILL thalweg
await NRestarts 1
await ActiveState active
has_record

step "wrong settings fail the start, and are not tried again"
echo 'nonsense = 1' >>/etc/thalweg/broker.toml
if systemctl restart thalweg; then false; fi
await ActiveState failed
sed -i /nonsense/d /etc/thalweg/broker.toml
# This also resets the count of starts, of which systemd allows five in ten seconds.
systemctl reset-failed thalweg
systemctl start thalweg

step "a removal stops the broker cleanly, and keeps the settings"
dpkg --remove thalweg
[ -e /var/lib/thalweg/clean-stop ]
grep north /etc/thalweg/broker.toml

step "a purge keeps the data"
dpkg --purge thalweg
[ ! -e /etc/thalweg ]
[ ! -L /etc/systemd/system/multi-user.target.wants/thalweg.service ]

step "the tarball's service continues with that data"
tar --extract --file ./*.tar.gz --directory /usr/local --strip-components 1 --no-overwrite-dir
install -D --mode 644 /usr/local/share/doc/thalweg/examples/service.toml /etc/thalweg/broker.toml
hash -r
systemctl daemon-reload
systemctl enable --now thalweg
has_record
thalweg export verify events --to /var/lib/thalweg-export

step "the service resolves a name, reads key files, and writes an audit log"
echo '127.0.0.1 broker.example' >>/etc/hosts
thalweg security init keys --hosts broker.example --install-dir /etc/thalweg >/dev/null
install --owner thalweg --mode 600 keys/broker.example/* /etc/thalweg
printf '%s\n' 'data_dirs = ["/var/lib/thalweg"]' 'audit.file = "/var/log/thalweg/audit.jsonl"' >>/etc/thalweg/broker.toml
systemctl restart thalweg
has_record
systemctl stop thalweg
[ "$(state Result)" = success ]
[ -s /var/log/thalweg/audit.jsonl ]
