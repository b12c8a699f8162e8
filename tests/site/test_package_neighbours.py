"""The package can be installed beside other IMAP servers, as a migration requires."""
import pytest

import internet
from packaged import fresh_host

pytestmark = [pytest.mark.installed, pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))]
# Cyrus starts only if each service of Debian's configuration is installed.
SERVERS = {"cyrus-imapd": "cyrus-imapd cyrus-pop3d cyrus-nntpd cyrus-caldav cyrus-murder cyrus-replication", "dovecot": "dovecot-imapd dovecot-pop3d"}
GREETING = "head -n 1 </dev/tcp/127.0.0.1/143 | grep '^. OK'"
INSTALL = "apt-get install -y --no-remove --no-install-recommends"


@pytest.mark.parametrize("unit", SERVERS)
def test_the_other_server_keeps_running(tmp_path, unit):
    """apt refuses a declared conflict, and dpkg refuses a file that both packages have."""
    with fresh_host(tmp_path, internet.own_release(), SERVERS[unit].split()) as host:
        host.sh(f"{INSTALL} {SERVERS[unit]}")
        host.until(GREETING)
        process = f"systemctl is-active {unit}; systemctl show -p MainPID {unit}"
        before = host.sh(process)
        host.sh(f"{INSTALL} ./roost_*.deb; roost --version")
        assert host.sh(process) == before
        host.sh(GREETING)
